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
#include "volume/core/journal.h"
#include "volume/core/memory_store.h"
#include "volume/core/reader.h"
#include "volume/core/takeover.h"

namespace whale::volume::copies_test {
namespace {

constexpr uint64_t kPage = 4096;
constexpr uint64_t kBytes = 2 * kPage;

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
      is_folding_ = true;
      folder_.Fold(journal_->SlotsToFold(), [this](std::vector<Slot> slots) {
        is_folding_ = false;
        journal_->OnFolded(std::move(slots));
      });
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
  // Commits a transaction for each byte, without waiting in between. The byte
  // '-' stands for a discard.
  void CommitEach(const std::string& bytes) {
    for (uint64_t i = 0; i < bytes.size(); ++i) {
      const char* const data = bytes[i] == '-' ? nullptr : &bytes[i];
      journal_.value().Write({.offset = i, .bytes = 1, .data = data}, [] {});
      journal_.value().Commit();
    }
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
  Access access_{&store_, {.name = "v", .slots = 16}};
  Folder folder_{&access_};
  Takeover takeover_;
  std::optional<Journal> journal_;
  std::optional<std::pair<uint64_t, Change>> pending_;
  bool is_folding_ = false;
};

// Two copies of an idle writer commit in turn. Returns what the next open finds
// in the first four bytes, which were "0123" at the snapshot.
std::string AfterCopiesCommit(const std::string& winner,
                              const std::string& loser) {
  MemoryCluster cluster;
  std::array<std::unique_ptr<RandomWriter>, 2> copies;
  for (auto& copy : copies) {
    cluster = {};
    copy = std::make_unique<RandomWriter>(&cluster, 1);
    copy->Finish();
    copy->CommitEach("0123");
    copy->Finish();
  }
  copies[0]->CommitEach(winner);
  copies[0]->Finish();
  copies[1]->CommitEach(loser);
  copies[1]->Finish();
  EXPECT_TRUE(absl::IsAborted(copies[1]->status()));
  RandomWriter next(&cluster, 2);
  next.Finish();
  std::string found = next.ReadAll().substr(0, 4);
  std::ranges::replace(found, '\0', '-');
  return found;
}

TEST(VolumeCopies, NoRecordOfTheLoserLandsAfterThoseOfTheWinner) {
  EXPECT_EQ(AfterCopiesCommit("a", "xyz"), "a123");
}

TEST(VolumeCopies, SameFirstWriteHasOneWinner) {
  EXPECT_EQ(AfterCopiesCommit("ab", "ayz"), "ab23");
}

TEST(VolumeCopies, SameFirstDiscardsHaveOneWinner) {
  EXPECT_EQ(AfterCopiesCommit("-b", "-yz"), "-b23");
  EXPECT_EQ(AfterCopiesCommit("--c", "--yz"), "--c3");
}

TEST(VolumeCopies, BurstWaitsOnlyForItsFreshBits) {
  MemoryCluster cluster;
  RandomWriter writer(&cluster, 1);
  writer.Finish();
  writer.CommitEach("abcde");
  EXPECT_EQ(writer.InFlightAfter(1), 4U);
  writer.Finish();
  cluster.is_full = true;
  writer.CommitEach("-----");
  EXPECT_EQ(writer.InFlightAfter(2), 4U);
  EXPECT_EQ(writer.InFlightAfter(4), 0U);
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
