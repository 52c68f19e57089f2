// Two copies of a writer, as from one memory snapshot, in random schedules.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "common/prng.h"
#include "volume/core/exporter.h"
#include "volume/core/journal.h"
#include "volume/core/memory_store.h"
#include "volume/core/reader.h"
#include "volume/core/takeover.h"

namespace whale::volume::copies_test {
namespace {

constexpr uint64_t kPage = 4096;
constexpr uint64_t kBytes = 2 * kPage;
constexpr uint64_t kSlots = 16;

// Each record with data is shortened when it is folded.
Layout SmallLayout() {
  return {.name = "v", .slots = kSlots, .short_slot_bytes = 80};
}

struct Change {
  uint64_t offset = 0;
  std::string bytes;
  bool operator==(const Change&) const = default;
};
using Acknowledged = std::map<uint64_t, Change>;  // by the record's number

// Has one transaction in flight at a time.
class RandomWriter {
 public:
  RandomWriter(MemoryCluster* cluster, uint64_t id)
      : store_(cluster),
        takeover_(&access_, &folder_,
                  {.writer = id,
                   .admit = [](const Found& found) { return found.loss; }}) {
    const auto begin = [this] {
      journal_.emplace(&access_, folder_.head(), takeover_.slot_versions());
    };
    takeover_.Run([=, this] {
      if (folder_.head().contents) return begin();
      folder_.Publish({.born = access_.generation(), .bytes = kBytes}, begin);
    });
  }

  void Act(Prng& random, Acknowledged* acknowledged) {
    if (!status().ok()) return;
    if (journal_ && !pending_ && !journal_->is_full() && random.Chance(0.2)) {
      Commit(random);
    } else if (journal_ && !is_folding_ && journal_->can_fold() &&
               random.Chance(0.1)) {
      StartFold();
    } else {
      store_.Step();
    }
    if (!pending_ || !journal_->IsAcknowledged(pending_->first)) return;
    EXPECT_TRUE(acknowledged->insert(*pending_).first->second ==
                pending_->second)
        << "both copies have committed record " << pending_->first;
    pending_.reset();
  }
  void Finish() { store_.Run(); }
  void Fold() {
    StartFold();
    Finish();
  }
  // Commits a transaction for each byte, without waiting in between. The byte
  // '-' stands for a discard.
  void CommitEach(const std::string& bytes) {
    for (uint64_t i = 0; i < bytes.size(); ++i) {
      const char* const data = bytes[i] == '-' ? nullptr : &bytes[i];
      journal_.value().Write({.offset = i, .bytes = 1, .data = data}, [] {});
      journal_.value().Commit();
    }
  }
  void CommitAt(uint64_t offset, char byte) {
    journal_.value().Write({.offset = offset, .bytes = 1, .data = &byte},
                           [] {});
    journal_.value().Commit();
  }
  // Runs so many requests, and returns how many are then in flight.
  uint64_t InFlightAfter(uint64_t steps) {
    for (uint64_t i = 0; i < steps; ++i) EXPECT_TRUE(store_.Step());
    return store_.in_flight();
  }
  std::string ReadAll() {
    std::string image(kBytes, '?');
    const auto reader =
        Reader::Start(&access_, &journal_.value(),
                      folder_.head().contents.value().born, 0, image);
    store_.Run();
    return image;
  }
  const absl::Status& status() const { return access_.status(); }
  const absl::Status& obstacle() const { return access_.obstacle(); }

 private:
  void StartFold() {
    is_folding_ = true;
    folder_.Fold(journal_.value().SlotsToFold(),
                 [this](std::vector<Slot> slots) {
                   is_folding_ = false;
                   journal_.value().OnFolded(std::move(slots));
                 });
  }
  void Commit(Prng& random) {
    const uint64_t bytes = random.Chance(0.3) ? kPage : kPage / 8;
    Change change{random.Below(2) * kPage +
                      (bytes == kPage ? 0 : random.Below(2) * bytes),
                  std::string(bytes, static_cast<char>(1 + random.Below(255)))};
    journal_->Write(
        {.offset = change.offset, .bytes = bytes, .data = change.bytes.data()},
        [] {});
    pending_.emplace(journal_->Commit(), std::move(change));
  }

  MemoryStore store_;
  Access access_{&store_, SmallLayout()};
  Folder folder_{&access_};
  Takeover takeover_;
  std::optional<Journal> journal_;
  std::optional<std::pair<uint64_t, Change>> pending_;
  bool is_folding_ = false;
};

class Export final : Exporter::Target {
 public:
  explicit Export(MemoryCluster* cluster) : store_(cluster) {
    exporter_.Run([] {});
  }
  MemoryStore& store() { return store_; }
  std::string Finish() {
    store_.Run();
    EXPECT_EQ(access_.status(), absl::OkStatus());
    return image_;
  }

 private:
  absl::Status Begin(const Head&) override {
    image_.assign(kBytes, '\0');
    return absl::OkStatus();
  }
  absl::Status Write(const Piece& piece) override {
    Extents extents;
    extents.Assign(piece);
    extents.CopyTo(0, image_);
    return absl::OkStatus();
  }

  MemoryStore store_;
  Access access_{&store_, SmallLayout()};
  Exporter exporter_{&access_, this};
  std::string image_;
};

// Two copies of a writer whose volume begins with "0123". The parameter says
// whether these writes were in flight during the snapshot.
class CopiedWriter : public ::testing::TestWithParam<bool> {
 protected:
  CopiedWriter() {
    for (auto* copy : {&winner_, &loser_}) {
      cluster_ = {};
      *copy = std::make_unique<RandomWriter>(&cluster_, 1);
      (*copy)->Finish();
      (*copy)->CommitEach("0123");
      if (!GetParam()) (*copy)->Finish();
    }
  }

  void CommitInTurn(const std::string& winner, const std::string& loser) {
    winner_->CommitEach(winner);
    winner_->Finish();
    Lose(loser);
  }
  void Lose(const std::string& bytes) {
    loser_->CommitEach(bytes);
    loser_->Finish();
    EXPECT_TRUE(absl::IsAborted(loser_->status()));
  }
  // The first four bytes, as an export and the next open find them.
  std::string Found() {
    const std::string exported = Export(&cluster_).Finish();
    RandomWriter next(&cluster_, 2);
    next.Finish();
    std::string found = next.ReadAll();
    EXPECT_TRUE(exported == found);
    std::ranges::replace(found, '\0', '-');
    return found.substr(0, 4);
  }

  MemoryCluster cluster_;
  std::unique_ptr<RandomWriter> winner_;
  std::unique_ptr<RandomWriter> loser_;
};
INSTANTIATE_TEST_SUITE_P(InFlight, CopiedWriter, ::testing::Bool());

TEST_P(CopiedWriter, NoRecordOfTheLoserCounts) {
  CommitInTurn("a", "xyz");
  EXPECT_EQ(Found(), "a123");
}

TEST_P(CopiedWriter, SameFirstWriteHasOneWinner) {
  CommitInTurn("ab", "ayz");
  EXPECT_EQ(Found(), "ab23");
}

TEST_P(CopiedWriter, SameFirstDiscardHasOneWinner) {
  CommitInTurn("-b", "-yz");
  EXPECT_EQ(Found(), "-b23");
}

TEST_P(CopiedWriter, DiscardOfTheLoserWaitsForItsPredecessor) {
  CommitInTurn("a", "x-z");
  EXPECT_EQ(Found(), "a123");
}

TEST_P(CopiedWriter, RecordOfTheLoserWaitsForItsDiscard) {
  CommitInTurn("a", "-yz");
  EXPECT_EQ(Found(), "a123");
}

TEST_P(CopiedWriter, NoRecordOfTheLoserFollowsAFoldedOne) {
  winner_->CommitEach("a");
  winner_->Finish();
  winner_->Fold();
  Lose("xyz");
  EXPECT_EQ(Found(), "a123");
}

TEST_P(CopiedWriter, FullRingKeepsTheLastFoldedRecord) {
  winner_->CommitEach("a");
  winner_->Finish();
  winner_->Fold();
  Lose("xy");
  winner_->CommitEach(std::string(kSlots, 'b'));
  winner_->Finish();
  EXPECT_EQ(Found(), "a123");
}

TEST_P(CopiedWriter, ExportBesideTheNextOpenTakesNoRecordOfTheLoser) {
  // Only the loser writes the second page, so it stays a hole.
  winner_->CommitEach("a");
  winner_->Finish();
  loser_->CommitEach("x");
  loser_->CommitAt(kPage, 'y');
  Lose("");
  const MemoryCluster before = cluster_;
  for (uint64_t steps = 0; steps < 20; ++steps) {
    for (uint64_t early_reads = 0; early_reads < 4; ++early_reads) {
      cluster_ = before;
      Export reader(&cluster_);
      for (uint64_t i = 0; i < steps; ++i) reader.store().Step();
      if (reader.store().in_flight() > 0) reader.store().HoldUpOldest();
      for (uint64_t i = 0; i < early_reads; ++i) reader.store().Step();
      RandomWriter next(&cluster_, 2);
      next.Finish();
      EXPECT_TRUE(reader.Finish() == next.ReadAll())
          << steps << " " << early_reads;
    }
  }
}

TEST(VolumeCopies, SlowCopyOfAnOpenSealsNoFoldedRecord) {
  MemoryCluster before;
  RandomWriter first(&before, 1);
  first.Finish();
  first.CommitEach("0123");
  first.Finish();
  for (uint64_t steps = 0; steps < 12; ++steps) {
    MemoryCluster cluster;
    std::array<std::unique_ptr<RandomWriter>, 2> copies;
    for (auto& copy : copies) {
      cluster = before;
      copy = std::make_unique<RandomWriter>(&cluster, 2);
      copy->InFlightAfter(steps);
    }
    for (const auto& copy : copies) copy->Finish();
    for (uint64_t number = 1; number <= 4; ++number) {
      const Stored& slot = cluster.keys.at(SmallLayout().SlotKey(number));
      EXPECT_EQ(DecodeRecord(slot.value)->header.origin, 1U) << steps;
    }
  }
}

TEST(VolumeCopies, BurstWaitsOnlyForDiscards) {
  MemoryCluster cluster;
  RandomWriter writer(&cluster, 1);
  writer.Finish();
  writer.CommitEach("abcde-g");
  EXPECT_EQ(writer.InFlightAfter(0), 5U);
  EXPECT_EQ(writer.InFlightAfter(5), 1U);
  writer.Finish();
  cluster.is_full = true;
  writer.CommitEach("-----");
  EXPECT_EQ(writer.InFlightAfter(5), 0U);
  EXPECT_EQ(writer.obstacle(), absl::OkStatus());
}

TEST(VolumeCopies, NoAcknowledgedTransactionIsLost) {
  int ended = 0;
  for (uint64_t seed = 1; seed <= 400 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    MemoryCluster cluster;
    Acknowledged acknowledged;
    // Two writers with the same past are copies of each other.
    std::array<std::unique_ptr<RandomWriter>, 2> copies;
    for (auto& copy : copies) {
      cluster = {};
      RandomWriter(&cluster, 1).Finish();
      copy = std::make_unique<RandomWriter>(&cluster, 2);
      Prng past(seed);
      for (uint64_t i = past.Below(150); i > 0; --i)
        copy->Act(past, &acknowledged);
    }
    Prng random(~seed);
    for (int turn = 0; turn < 20; ++turn) {
      RandomWriter& copy = *copies.at(turn % 2);
      for (uint64_t i = random.Below(256 >> random.Below(8)); i > 0; --i) {
        copy.Act(random, &acknowledged);
      }
    }
    for (const auto& copy : copies) {
      if (copy->status().ok()) continue;
      // A copy that has not raised the generation yet takes the volume over.
      EXPECT_TRUE(absl::IsAborted(copy->status())) << copy->status();
      if (absl::StrContains(copy->status().message(), "a copy of")) ++ended;
    }
    std::string expected(kBytes, '\0');
    for (const auto& [number, change] : acknowledged) {
      expected.replace(change.offset, change.bytes.size(), change.bytes);
    }
    RandomWriter next(&cluster, 3);
    next.Finish();
    EXPECT_TRUE(next.ReadAll() == expected);
  }
  EXPECT_GT(ended, 0);
}

}  // namespace
}  // namespace whale::volume::copies_test
