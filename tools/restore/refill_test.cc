// The cases of `restore --lost` that YearsTest does not draw: other kinds of
// loss, a chosen backup, old releases, and a loss during the run.
#include "tools/restore/refill.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <csignal>
#include <fstream>
#include <string>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "control/core/state/epochs.h"
#include "control/core/state/options.h"
#include "tools/backup/files/history.h"
#include "tools/restore/refill_marks.h"
#include "tools/testing/test_source.h"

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

TEST_F(RefillTest, SavesOnlyUnexpiredRecordsThatDifferAndBeforeItsMarks) {
  const std::string expired = TestKey(1, 1);
  const std::string expiring = TestKey(1, 2);
  source_.Put(1, expired, "old", /*expires_ms=*/1);
  source_.Put(1, expiring, "old",
              absl::ToUnixMillis(absl::Now() + absl::Hours(1)));
  BackUp();
  source_.DeclareLost(1);
  source_.Put(1, key_, "old");
  for (const std::string& key : {expired, expiring}) source_.Put(1, key, "new");
  source_.before_marks = [] { return absl::AbortedError("killed"); };
  EXPECT_THAT(Refill(), HasSubstr(directory_.path() + "/unrestored-"));
  const auto record = testing::MatchesRegex("key2\\+*\told\t.@3[0-9]{6}");
  EXPECT_THAT(SavedLines(directory_.path()), ElementsAre(record));
  EXPECT_EQ(BackUp(), 1U);
  for (int run = 0; run < 2; ++run) EXPECT_EQ(Refill(), "");
  EXPECT_THAT(SavedLines(directory_.path()), ElementsAre(record, record));
  EXPECT_EQ(BackUp(), 0U);
}

TEST_F(RefillTest, SavedFileIsOutsideOfANamedSeries) {
  ASSERT_TRUE(
      RunBackupJob({.path = directory_.path(), .full_every = absl::Hours(1)},
                   &source_)
          .ok());
  source_.DeclareLost(1);
  source_.Put(1, key_, "new");
  const std::string series =
      BackupHistory::Read(directory_.path())->series().at(0).path;
  ASSERT_TRUE(RunRefill({.path = series + "/"}, &source_).ok());
  EXPECT_THAT(SavedLines(directory_.path()), ElementsAre(key_ + "\told"));
}

TEST_F(RefillTest, UnsavedRecordsKeepTheBreakOpenUntilARepeatSavesThem) {
  source_.DeclareLost(1);
  source_.Put(1, key_, "new");
  // Permissions would not stop root.
  rlimit usual{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &usual), 0);
  const rlimit none{.rlim_cur = 0, .rlim_max = usual.rlim_max};
  ASSERT_NE(std::signal(SIGXFSZ, SIG_IGN), SIG_ERR);
  for (int run = 0; run < 2; ++run) {
    setrlimit(RLIMIT_FSIZE, &none);
    const auto report = RunRefill({.path = directory_.path()}, &source_);
    setrlimit(RLIMIT_FSIZE, &usual);
    ASSERT_TRUE(report.ok()) << report.status();
    EXPECT_TRUE(report->shortfalls.empty());
    EXPECT_THAT(report->why_unsaved.ToString(), HasSubstr("cannot write"));
    EXPECT_THAT(ToText(source_.facts.receipt.value_or(RestoreReceipt())),
                HasSubstr(R"("may_be_stale":true)"));
    EXPECT_EQ(BackUp(), 1U);
  }
  source_.Delete(1, key_);
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "");
  EXPECT_THAT(SavedLines(directory_.path()), ElementsAre(key_ + "\told"));
  EXPECT_THAT(ToText(source_.facts.receipt.value_or(RestoreReceipt())),
              HasSubstr(R"("may_be_stale":false)"));
  EXPECT_EQ(BackUp(), 0U);
}

TEST_F(RefillTest, BreakStaysOpenUntilADisplacedVolumeIsSaved) {
  source_.volumes = {{"imported", 'a'}, {"lost", 'b'}};
  BackUp();
  source_.DeclareLost(1);
  source_.volumes["imported"] = 'c';
  rlimit usual{};
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &usual), 0);
  const rlimit none{.rlim_cur = 0, .rlim_max = usual.rlim_max};
  ASSERT_NE(std::signal(SIGXFSZ, SIG_IGN), SIG_ERR);
  setrlimit(RLIMIT_FSIZE, &none);
  auto report = RunRefill({.path = directory_.path()}, &source_);
  setrlimit(RLIMIT_FSIZE, &usual);
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_THAT(report->why_unsaved.ToString(), HasSubstr("cannot write"));
  EXPECT_EQ(BackUp(), 1U);

  report = RunRefill({.path = directory_.path()}, &source_);
  ASSERT_TRUE(report.ok()) << report.status();
  ASSERT_EQ(report->displaced_volumes.size(), 1U);
  EXPECT_EQ(ReadText(report->displaced_volumes[0].file).value(),
            std::string(kBackupPageBytes, 'a'));
  EXPECT_EQ(source_.volumes, (TestVolumes{{"imported", 'c'}, {"lost", 'b'}}));
  EXPECT_EQ(BackUp(), 0U);
}

TEST_F(RefillTest, LaterLossRefillsExactlyItsRange) {
  source_.DeclareLost(1);
  EXPECT_EQ(Refill(), "");
  source_.Delete(1, key_);
  source_.DeclareLost(0);  // and the receipt
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "");
  source_.DeclareLost(1);
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "old");
  EXPECT_EQ(BackUp(), 0U);
}

TEST_F(RefillTest, MarksThatFollowAnotherLossDoNotCount) {
  source_.DeclareLost(1);
  source_.before_marks = [this] {
    source_.DeclareLost(1);
    return absl::OkStatus();
  };
  EXPECT_THAT(Refill(), HasSubstr("lost data again"));
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "old");
}

TEST_F(RefillTest, LossOfLastWritesCountsOnlyDuringTheRefill) {
  source_.DeclareLost(1);
  source_.before_marks = [this] {
    source_.Delete(1, key_);  // as the power loss may
    source_.LosePower();
    return absl::OkStatus();
  };
  EXPECT_THAT(Refill(), HasSubstr("lost data again"));
  source_.LosePower();
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "old");

  source_.Delete(1, key_);
  source_.LosePower();
  source_.DeclareLost(0);
  EXPECT_EQ(Refill(), "");
  EXPECT_EQ(Value(), "");
  EXPECT_EQ(BackUp(), 0U);
}

TEST(RefillMarksTest, EachShardHasTheMarksOfItsSlices) {
  for (const auto& [first, shards] :
       {std::pair(1U, 1U), {1, 3}, {3, 5}, {7, 200}, {3, 256}, {300, 300}}) {
    const KeyPlacement placement{
        .shards = shards, .key_tags = first == 3, .first_shards = first};
    const RefillMarks marks({.first_shards = first, .placement = placement});
    uint32_t count = 0;
    for (uint32_t shard = 0; shard < shards; ++shard) {
      for (const uint32_t slice :
           marks.SlicesOf({.shard = shard, .shards = shards})) {
        const std::string& key = marks.KeyOf(slice);
        EXPECT_EQ(placement.ShardOf(key, HashKey(key)).value(), shard);
        ++count;
      }
    }
    EXPECT_EQ(count, marks.slices());
  }
}

TEST_F(RefillTest, NamesTheFileBeforeItsMarks) {
  source_.DeclareLost(1);
  source_.Put(1, key_, "new");
  source_.before_marks = [] { return absl::AbortedError("killed"); };
  std::string named;
  const RefillJob job{
      .path = directory_.path(),
      .on_saved = [&](const std::string& path) { named = path; }};
  EXPECT_FALSE(RunRefill(job, &source_).ok());
  EXPECT_THAT(named, HasSubstr("/unrestored-"));
}

TEST(RefillMarksTest, MalformedAndOutdatedOnesAreIgnored) {
  RefillMarks marks({.first_shards = 1,
                     .lost = {{.end = 9}},
                     .receipt = RestoreReceipt{.began_us = 5}});
  for (const char* value :
       {"", "5", "5\nx\n1\ndone a", "5\n9\n1\nlater a", "5\n9\n0\ndone a",
        "5\n8\n1\ndone a", "4\n9\n1\ndone a"}) {
    marks.Parse(0, value, /*version=*/9);
    EXPECT_EQ(marks.StateOf(0, "a"), SliceState::kUnwritten) << value;
  }
  marks.Parse(0, "5\n9\n1\ndone a\nunsaved b c", /*version=*/9);
  EXPECT_EQ(marks.ValueOf(0), "5\n9\n1\ndone a\nunsaved b c");
}

TEST(RefillMarksTest, ParentsLossDuringTheRefillCountsAfterASplit) {
  const auto state = [](const char* value, uint64_t version) {
    RefillMarks marks({.first_shards = 1,
                       .lost = {{.shard = 0, .end = 20}},
                       .placement = {.shards = 2, .first_shards = 1}});
    marks.Parse(1, value, version);
    return marks.StateOf(1, "a");
  };
  EXPECT_EQ(state("0\n9\n1\ndone a", 25), SliceState::kUnwritten);
  EXPECT_EQ(state("0\n9\n1\ndone a", 15), SliceState::kDone);
  EXPECT_EQ(state("0\n9\n2\ndone a", 999), SliceState::kDone);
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
