// The protocol in schedules that a test chooses: costs, losses and full pools.
// The simulator (sim/volumes/) runs the random ones.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "volume/core/exporter.h"
#include "volume/core/journal.h"
#include "volume/core/memory_store.h"
#include "volume/core/reader.h"
#include "volume/core/takeover.h"

namespace whale::volume::protocol_test {
namespace {

constexpr uint64_t kPage = 4096;

// Takes volume "v" over, and creates it with `bytes` if there is none.
// With `steps`, only so many of its requests run.
class TestWriter {
 public:
  TestWriter(MemoryCluster* cluster, uint64_t bytes, bool discards = false,
             std::optional<int> steps = std::nullopt)
      : store(cluster),
        takeover_(&access, &folder,
                  {.writer = cluster->last_version + 1,
                   .admit =
                       [discards](const Found& found) {
                         return discards ? absl::OkStatus() : found.loss;
                       },
                   .discards = discards}) {
    const auto begin = [this] {
      journal.emplace(&access, folder.head(), takeover_.slot_versions());
    };
    takeover_.Run([=, this] {
      if (folder.head().contents) return begin();
      folder.Publish({.born = access.generation(),
                      .bytes = bytes,
                      .loss_mark = access.loss_mark()},
                     begin);
    });
    if (!steps) store.Run();
    for (int i = 0; i < steps.value_or(0); ++i) store.Step();
  }

  void Write(uint64_t offset, const std::string& bytes) {
    journal->Write(
        {.offset = offset, .bytes = bytes.size(), .data = bytes.data()}, [] {});
  }
  // Returns true if the transaction is acknowledged.
  bool Commit() {
    const uint64_t number = journal->Commit();
    store.Run();
    return journal->IsAcknowledged(number);
  }
  void Fold() {
    folder.Fold(journal->SlotsToFold(), [this](std::vector<Slot> slots) {
      journal->OnFolded(std::move(slots));
    });
    store.Run();
  }
  absl::StatusOr<std::string> Read(uint64_t offset, uint64_t bytes) {
    std::string buffer(bytes, '?');
    const auto reader = Reader::Start(
        &access, &*journal, folder.head().contents->born, offset, buffer);
    store.Run();
    const absl::Status status = reader->result().value_or(access.status());
    if (!status.ok()) return status;
    return buffer;
  }

  MemoryStore store;
  Access access{&store, {.name = "v"}};
  Folder folder{&access};
  std::optional<Journal> journal;

 private:
  Takeover takeover_;
};

class TestExport final : Exporter::Target {
 public:
  explicit TestExport(MemoryCluster* cluster, bool accepts_loss = false)
      : store(cluster) {
    if (accepts_loss) exporter.AcceptLoss();
    exporter.Run([this] { is_done = true; });
  }

  MemoryStore store;
  Access access{&store, {.name = "v"}};
  Exporter exporter{&access, this};
  std::string image;
  int tries = 0;
  bool is_done = false;

 private:
  absl::Status Begin(const Head& head) override {
    ++tries;
    image.assign(head.contents->bytes, '\0');
    return absl::OkStatus();
  }
  absl::Status Write(const Piece& piece) override {
    Extents extents;
    extents.Assign(piece);
    extents.CopyTo(0, image);
    return absl::OkStatus();
  }
};

// Requests of: an open after a crash, a commit, a fold.
std::vector<uint64_t> CostsOf(uint64_t bytes) {
  MemoryCluster cluster;
  TestWriter first(&cluster, bytes);
  for (uint64_t offset = 0; offset < bytes; offset += kPage)
    first.Write(offset, "x");
  EXPECT_TRUE(first.Commit());
  first.Fold();
  first.Write(bytes - 1, "y");
  EXPECT_TRUE(first.Commit());

  TestWriter second(&cluster, bytes);
  std::vector<uint64_t> costs = {second.store.requests()};
  for (uint64_t line = 0; line < 16; ++line) {
    second.Write(line * bytes / 16, std::string(64, 'z'));
  }
  EXPECT_TRUE(second.Commit());
  costs.push_back(second.store.requests() - costs[0]);
  second.Fold();
  costs.push_back(second.store.requests() - costs[0] - costs[1]);
  return costs;
}

TEST(VolumeCosts, DoNotDependOnTheSize) {
  const std::vector<uint64_t> costs = CostsOf(64 * kPage);
  EXPECT_EQ(CostsOf(640 * kPage), costs);
  EXPECT_LT(costs[0], 4096u + 16);
  EXPECT_EQ(costs[1], 1u);
}

TEST(VolumeCosts, LargestTransactionFitsIntoHalfOfTheRing) {
  const Layout layout;
  // A record has a table entry for the rest of a piece, and space for less than
  // one at its end.
  const uint64_t min_payload = layout.record_bytes - 2 * sizeof(PieceEntry);
  EXPECT_LT(layout.transaction_bytes / min_payload, layout.slots / 2);
}

TEST(VolumeCosts, RecordsUseTheMemoryOfFoldedOnes) {
  MemoryCluster cluster;
  TestWriter writer(&cluster, 100 * kPage);
  const auto commit = [&writer](uint64_t bytes) {
    writer.Write(0, std::string(bytes, 'x'));
    EXPECT_TRUE(writer.Commit());
    const size_t capacity =
        writer.journal->SlotsToFold().front().record->value.capacity();
    writer.Fold();
    return capacity;
  };
  const size_t large = commit(100 * kPage);
  const size_t small = commit(kPage);
  EXPECT_LT(small, 2 * kPage);
  EXPECT_EQ(commit(40 * kPage), large);
  EXPECT_EQ(commit(1), small);
  writer.journal->FreeSpareMemory();
  EXPECT_LT(commit(40 * kPage), large);
}

TEST(VolumeCosts, ZerosGiveSpaceBackAndTakeNone) {
  MemoryCluster cluster;
  TestWriter writer(&cluster, 100 * kPage);
  writer.Write(0, std::string(2 * kPage, 'x'));
  ASSERT_TRUE(writer.Commit());
  writer.Fold();
  const size_t keys = cluster.keys.size();
  writer.journal->Write({.offset = 1, .bytes = 100 * kPage - 1}, [] {});
  ASSERT_TRUE(writer.Commit());
  writer.Fold();
  EXPECT_EQ(cluster.keys.size(), keys);
  EXPECT_EQ(cluster.keys.at(writer.access.layout().PageKey(1, 1)).value.size(),
            8u);
  EXPECT_EQ(writer.Read(0, 2 * kPage).value(),
            "x" + std::string(2 * kPage - 1, '\0'));
}

TEST(VolumeSpace, FullPoolHoldsCommitsAndLetsFoldAndOpenThrough) {
  MemoryCluster cluster;
  TestWriter writer(&cluster, 2 * kPage);
  writer.Write(0, std::string(2 * kPage, 'a'));
  ASSERT_TRUE(writer.Commit());
  writer.Fold();
  writer.Write(100, std::string(kPage, 'b'));
  ASSERT_TRUE(writer.Commit());

  cluster.is_full = true;
  writer.Write(0, "c");
  EXPECT_FALSE(writer.Commit());
  EXPECT_TRUE(absl::IsResourceExhausted(writer.access.obstacle()));
  EXPECT_TRUE(writer.journal->should_fold());
  writer.Fold();
  EXPECT_FALSE(writer.journal->can_fold());
  cluster.is_full = false;
  EXPECT_TRUE(writer.Commit());
  EXPECT_TRUE(writer.access.obstacle().ok());

  cluster.is_full = true;
  TestWriter next(&cluster, 0);
  ASSERT_TRUE(next.journal.has_value());
  EXPECT_EQ(next.Read(0, 2).value(), "ca");
}

TEST(VolumeLateWrites, ZerosOnAnAbsentPageStopALatePut) {
  MemoryCluster cluster;
  TestWriter old(&cluster, kPage);
  old.Write(0, std::string(kPage, 'x'));
  ASSERT_TRUE(old.Commit());
  std::vector<Slot> first = old.journal->SlotsToFold();
  old.journal->Write({.bytes = kPage}, [] {});
  ASSERT_TRUE(old.Commit());
  old.folder.Fold(std::move(first), [](const std::vector<Slot>&) {});
  ASSERT_TRUE(old.store.Step());  // now the put of the page is on its way

  TestWriter next(&cluster, 0);
  old.store.Run();
  EXPECT_TRUE(absl::IsAborted(old.access.status()));
  EXPECT_EQ(next.Read(0, 1).value(), std::string(1, '\0'));
}

TEST(VolumeLateWrites, CommitDuringATakeoverIsKeptOrRefused) {
  for (int steps = 0; steps < 12; ++steps) {
    MemoryCluster cluster;
    TestWriter old(&cluster, kPage);
    TestWriter next(&cluster, 0, /*discards=*/false, steps);
    old.Write(0, "x");
    const bool is_acknowledged = old.Commit();
    next.store.Run();
    EXPECT_EQ(next.Read(0, 1).value() == "x", is_acknowledged) << steps;
  }
}

TEST(VolumeLateWrites, RecordAfterTheSealOfADeadTakeoverIsIgnored) {
  for (int steps = 0; steps < 12; ++steps) {
    MemoryCluster cluster;
    TestWriter old(&cluster, kPage);
    // Of two puts in flight, only the second arrives.
    const MemoryCluster before = cluster;
    old.Write(0, "x");
    ASSERT_TRUE(old.Commit());
    cluster.keys = before.keys;
    old.Write(1, "y");
    ASSERT_TRUE(old.Commit());
    const TestWriter dead(&cluster, 0, /*discards=*/false, steps);
    EXPECT_EQ(TestWriter(&cluster, 0).Read(0, 2).value(), std::string(2, '\0'))
        << steps;
  }
}

class VolumeLosses : public ::testing::Test {
 protected:
  VolumeLosses() {
    writer_.Write(0, std::string(2 * kPage, 'a'));
    writer_.Commit();
    writer_.Fold();
  }
  void Lose(const std::string& key) { cluster_.keys[key] = {.is_lost = true}; }
  void ExpectRemains(ExportLoss loss, const std::string& image) {
    TestExport copy(&cluster_, /*accepts_loss=*/true);
    copy.store.Run();
    EXPECT_TRUE(copy.is_done) << copy.access.status();
    EXPECT_EQ(copy.exporter.loss(), loss);
    EXPECT_TRUE(copy.image == image);
  }
  void ExpectLossUntilItIsReplaced() {
    EXPECT_TRUE(absl::IsDataLoss(TestWriter(&cluster_, kPage).access.status()));
    TestExport copy(&cluster_);
    copy.store.Run();
    EXPECT_TRUE(absl::IsDataLoss(copy.access.status()));

    TestWriter replacement(&cluster_, 2 * kPage, /*discards=*/true);
    ASSERT_EQ(replacement.access.status(), absl::OkStatus());
    replacement.Write(0, "new");
    ASSERT_TRUE(replacement.Commit());
    writer_.Write(0, "old");
    EXPECT_FALSE(writer_.Commit());
    EXPECT_EQ(TestWriter(&cluster_, 0).Read(0, 2 * kPage).value(),
              "new" + std::string(2 * kPage - 3, '\0'));
  }

  MemoryCluster cluster_;
  TestWriter writer_{&cluster_, 2 * kPage};
  const Layout& layout_ = writer_.access.layout();
};

TEST_F(VolumeLosses, ShardWithAPage) {
  cluster_.keys.erase(layout_.PageKey(1, 1));
  ++cluster_.loss_mark;
  EXPECT_TRUE(absl::IsDataLoss(writer_.Read(kPage, 1).status()));
  ExpectLossUntilItIsReplaced();
}

TEST_F(VolumeLosses, ShardWithTheHead) {
  cluster_.keys.erase(layout_.HeadKey());
  ExpectLossUntilItIsReplaced();
}

TEST_F(VolumeLosses, ValueOfTheHead) {
  Lose(layout_.HeadKey());
  ExpectLossUntilItIsReplaced();
}

TEST_F(VolumeLosses, ValueOfARecord) {
  writer_.Write(0, "b");
  ASSERT_TRUE(writer_.Commit());
  Lose(layout_.SlotKey(writer_.journal->committed()));
  ExpectLossUntilItIsReplaced();
}

TEST_F(VolumeLosses, ValueOfAPageUntilItIsOverwritten) {
  Lose(layout_.PageKey(1, 1));
  EXPECT_TRUE(absl::IsDataLoss(writer_.Read(kPage, 1).status()));
  EXPECT_EQ(writer_.Read(0, 1).value(), "a");
  writer_.Write(kPage, std::string(kPage, 'b'));
  ASSERT_TRUE(writer_.Commit());
  writer_.Fold();
  EXPECT_EQ(writer_.Read(kPage - 1, 2).value(), "ab");
}

TEST_F(VolumeLosses, AcceptedLossThatTookNothing) {
  writer_.Write(0, "b");
  ASSERT_TRUE(writer_.Commit());
  const std::string image = "b" + std::string(2 * kPage - 1, 'a');
  ExpectRemains(ExportLoss::kNone, image);
  ++cluster_.loss_mark;
  ExpectRemains(ExportLoss::kPossible, image);
  ExpectLossUntilItIsReplaced();
}

TEST_F(VolumeLosses, AcceptedLossOfAShard) {
  cluster_.keys.erase(layout_.PageKey(1, 1));
  cluster_.keys.erase(layout_.SlotKey(layout_.slots - 1));
  ++cluster_.loss_mark;
  ExpectRemains(ExportLoss::kCertain,
                std::string(kPage, 'a') + std::string(kPage, '\0'));
}

TEST_F(VolumeLosses, AcceptedLossOfValues) {
  for (const char* bytes : {"b", "c", "d"}) {
    writer_.Write(0, bytes);
    ASSERT_TRUE(writer_.Commit());
  }
  Lose(layout_.PageKey(1, 0));
  const std::string rest =
      std::string(kPage - 1, '\0') + std::string(kPage, 'a');
  ExpectRemains(ExportLoss::kCertain, "d" + rest);
  Lose(layout_.SlotKey(writer_.journal->committed() - 1));
  ExpectRemains(ExportLoss::kCertain, "b" + rest);
}

TEST_F(VolumeLosses, LaterLossAndLostHeadAreNotAccepted) {
  ++cluster_.loss_mark;
  TestExport copy(&cluster_, /*accepts_loss=*/true);
  while (copy.tries == 0) ASSERT_TRUE(copy.store.Step());
  ++cluster_.loss_mark;
  copy.store.Run();
  EXPECT_TRUE(absl::IsDataLoss(copy.access.status()));
  cluster_.keys.erase(layout_.HeadKey());
  TestExport headless(&cluster_, /*accepts_loss=*/true);
  headless.store.Run();
  EXPECT_EQ(headless.access.status(), headless.access.LostHeadError());
}

TEST(VolumeExports, ReadAgainWhatWasFoldedMeanwhile) {
  MemoryCluster cluster;
  TestWriter writer(&cluster, 1000 * kPage);
  TestExport copy(&cluster);
  while (copy.exporter.done_bytes() < 300 * kPage)
    ASSERT_TRUE(copy.store.Step());
  writer.Write(0, std::string(kPage, 'a'));
  writer.Write(999 * kPage, std::string(kPage, 'b'));
  ASSERT_TRUE(writer.Commit());
  writer.Fold();
  copy.store.Run();
  EXPECT_TRUE(copy.is_done);
  EXPECT_EQ(copy.tries, 1);
  EXPECT_TRUE(copy.image == writer.Read(0, 1000 * kPage).value());
}

TEST(VolumeExports, StartOverWhenTheRingHasWrapped) {
  MemoryCluster cluster;
  TestWriter writer(&cluster, 1000 * kPage);
  TestExport copy(&cluster);
  while (copy.exporter.done_bytes() < 300 * kPage)
    ASSERT_TRUE(copy.store.Step());
  writer.Write(0, "a");
  for (uint64_t i = 0; i <= Layout().slots; ++i) {
    writer.Write(999 * kPage, "b");
    ASSERT_TRUE(writer.Commit());
    if (i % 256 == 0) writer.Fold();
  }
  copy.store.Run();
  EXPECT_TRUE(copy.is_done);
  EXPECT_TRUE(copy.image == writer.Read(0, 1000 * kPage).value());
}

}  // namespace
}  // namespace whale::volume::protocol_test
