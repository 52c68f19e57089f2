// The cases of `restore --lost` that YearsTest does not draw: other kinds of
// loss, a chosen backup, old releases, and a loss during the run.
#include "tools/backup/refill.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <string>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "control/core/recovery/lost_shard.h"
#include "tools/backup/history.h"
#include "tools/backup/test_source.h"

namespace whale::tools::refill_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RefillTest : public testing::Test {
 protected:
  RefillTest() {
    source_.Put(1, key_, "old");
    BackUp();
  }

  // Returns the number of open breaks.
  size_t BackUp() {
    source_.now += absl::Hours(1);
    RunBackupJob({.path = directory_.path()}, &source_).IgnoreError();
    return BackupHistory::Read(directory_.path())->open_breaks().size();
  }
  // Returns why the exit code is not 0.
  std::string Refill(size_t backup = 0) {
    const auto report =
        RunRefill({.path = directory_.path(), .backup = backup}, &source_);
    return report.ok() ? absl::StrJoin(report->shortfalls, "; ")
                       : std::string(report.status().message());
  }
  std::string Value() const { return source_.Data()[1][key_]; }
  Manifest ManifestOf(size_t number) const {
    return *ReadManifest(directory_.path(), number);
  }
  void StoreManifest(size_t number, const std::string& text) const {
    std::ofstream(
        absl::StrFormat("%s/%06d/manifest.json", directory_.path(), number))
        << text;
  }
  void LoseAfterASecondBackup() {
    source_.Put(1, key_, "new");
    BackUp();
    source_.DeclareLost(1);
  }

  const std::string key_ = TestKey(1, 0);
  TestDirectory directory_;
  TestSource source_;
};

TEST_F(RefillTest, OtherKindsOfLossAreRefusedByName) {
  source_.Delete(1, key_);
  EXPECT_THAT(Refill(), HasSubstr("none was emptied"));
  EXPECT_THAT(Refill(1), HasSubstr("none was emptied after backup 1"));
  source_.facts.marks.all = 1;
  BackUp();
  EXPECT_THAT(Refill(), HasSubstr("a power loss"));
  source_.facts.marks.all = 0;
  EXPECT_THAT(Refill(), HasSubstr("rolled back"));
  source_.facts.marks = {.all = 2, .severe = 2, .unlisted = 2};
  EXPECT_THAT(Refill(), HasSubstr("neither its store nor the backup"));
  source_.facts.lost = {{.shard = 1, .begin = 1, .end = 1000}};
  EXPECT_THAT(Refill(), HasSubstr("in a recovery"));
  source_.facts.lost_values = 1;
  EXPECT_THAT(Refill(), HasSubstr("single values"));
  source_.Replace();
  EXPECT_THAT(Refill(), HasSubstr("needs a backup of this cluster"));
  EXPECT_EQ(source_.refill_writes, 0);
}

TEST_F(RefillTest, SecondKindOfLossKeepsTheBreakOpen) {
  source_.DeclareLost(1);
  source_.facts.lost_values = 1;
  EXPECT_THAT(Refill(), HasSubstr("single values"));
  EXPECT_EQ(Value(), "old");
  EXPECT_EQ(BackUp(), 1U);
}

TEST_F(RefillTest, ValuesOfAnOlderRefillKeepTheBreakOpen) {
  LoseAfterASecondBackup();
  EXPECT_THAT(Refill(1), HasSubstr("backup 2 is newer"));
  EXPECT_EQ(BackUp(), 1U);
  for (int run = 0; run < 2; ++run) {
    EXPECT_THAT(Refill(), HasSubstr("may have older data"));
  }
  EXPECT_EQ(Value(), "old");
  EXPECT_EQ(BackUp(), 1U);
}

TEST_F(RefillTest, ValuesOfAnOlderRestoreKeepTheBreakOpen) {
  const TestData old = source_.Data();
  LoseAfterASecondBackup();
  source_.Restore(ManifestOf(1), old, /*finishes=*/true);
  EXPECT_THAT(Refill(), HasSubstr("may have older data"));
  EXPECT_EQ(BackUp(), 1U);
}

TEST_F(RefillTest, OlderRestoreThatIsNotInTheWayIsCompleted) {
  LoseAfterASecondBackup();
  source_.Restore(ManifestOf(1), {}, /*finishes=*/true);
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "new");
  source_.Delete(1, key_);
  Refill(1);
  EXPECT_EQ(Value(), "");
  EXPECT_EQ(BackUp(), 0U);
}

TEST_F(RefillTest, DamagedLastBackupIsNotPassedOverUnasked) {
  LoseAfterASecondBackup();
  StoreManifest(2, "{");
  EXPECT_THAT(Refill(), HasSubstr("--backup 1 --lost"));
  EXPECT_EQ(Value(), "");
  EXPECT_EQ(Refill(1), "");
  EXPECT_EQ(Value(), "old");
}

TEST_F(RefillTest, LossDuringTheRunFailsIt) {
  source_.DeclareLost(1);
  source_.before_refill_put = [this] {
    source_.DeclareLost(0);
    return absl::OkStatus();
  };
  EXPECT_THAT(Refill(), HasSubstr("lost data again"));
  EXPECT_EQ(BackUp(), 1U);
}

TEST_F(RefillTest, BackupAndBreakOfOldReleasesAreEnough) {
  source_.DeclareLost(1);
  source_.facts.emptied[0].shards = 0;
  BackUp();
  Manifest manifest = ManifestOf(1);
  manifest.history.reset();
  StoreManifest(1, ToText(manifest));
  manifest = ManifestOf(2);
  if (manifest.history) manifest.history->open_breaks.at(0).emptied.clear();
  StoreManifest(2, ToText(manifest));

  source_.facts.placement.shards = 2 * kTestShards;
  EXPECT_THAT(Refill(), HasSubstr("has not recorded its range"));
  source_.facts.placement.shards = kTestShards;
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "old");
  EXPECT_EQ(BackUp(), 0U);
}

TEST(EmptiedShardsTest, OldCoordinatorShowsThemOnlyAsLostVersions) {
  constexpr uint64_t kEnd =
      (control::kSegmentsSkipped + 1) * control::kMinSegmentBytes;
  proto::ClusterStatus status;
  status.mutable_map()->add_shards();
  for (const uint64_t segments : {uint64_t{1}, control::kSegmentsSkipped + 5}) {
    proto::LostWrites* writes = status.add_lost()->mutable_writes();
    writes->set_begin(segments * control::kMinSegmentBytes);
    writes->set_end(segments == 1 ? kEnd : writes->begin() + 100);
  }
  EXPECT_THAT(FactsOf(status).emptied, ElementsAre(EmptiedShard{.lsn = kEnd}));
}

}  // namespace
}  // namespace whale::tools::refill_test
