// Years of scheduled backups and accidents in one directory. The model knows
// what has happened to the cluster, and looks at the names of files. It reads
// no manifest, and uses none of the rules under test.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/prng.h"
#include "tests/support/test_size.h"
#include "tools/backup/choice.h"
#include "tools/backup/history.h"
#include "tools/backup/inspection.h"
#include "tools/backup/test_source.h"

namespace whale::tools::years_test {
namespace {

namespace fs = std::filesystem;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

constexpr absl::Duration kWeek = absl::Hours(168);

struct Made {
  std::string Path() const {
    return absl::StrFormat("%s/%06d", series, number);
  }
  std::string Command() const {
    return absl::StrCat("whale restore ", series, " --backup ", number);
  }

  std::string series;
  size_t number = 0;
  int cluster = 0;
  TestData data;
  bool is_complete = true;
  bool is_missing_a_shard = false;
  bool is_corrupt = false;  // it, or one that it builds on
};

struct Gap {
  size_t position = 0;  // backups before it
  // Of a power loss, which stops no restore.
  std::optional<absl::Time> expires;
};

// What a run has gone through. Without these, it would test little.
struct Seen {
  int refusals = 0;
  int migrations = 0;
  int pruned = 0;
  int kept_for_a_break = 0;
};

class Years {
 public:
  Years(uint64_t seed, Seen* seen)
      : random_(seed), keep_(1 + random_.Below(3)), seen_(seen) {}

  void Run(absl::Duration time) {
    const absl::Time end = source_.now + time;
    while (source_.now < end && !testing::Test::HasFailure()) {
      Step();
      if (!std::exchange(has_changed_files_, false)) continue;
      CheckBreaks();
      CheckPlainRestore();
    }
  }

 private:
  void Step() {
    source_.now += absl::Hours(1);
    const uint64_t draw = random_.Below(100);
    const auto shard = static_cast<uint32_t>(random_.Below(kTestShards));
    if (draw < 18) return Write(shard);
    if (draw < 48) return RunJob();
    if (draw < 66) return BeginPeriod();
    if (draw < 70) return StopShard(shard);
    if (draw < 76) return source_.stopped_shard.reset();
    if (draw < 79) return DeclareLost(shard);
    if (draw < 81) return ReplaceCluster();
    if (draw < 83) return LosePower();
    if (draw < 86) return InterruptJob();
    if (draw < 90) return Restore(/*finishes=*/false);
    if (draw < 96) return Restore(/*finishes=*/true);
    if (draw < 98) return Corrupt();
    if (!restored_) RunJob({"all"});
  }

  void Write(uint32_t shard) {
    if (source_.stopped_shard == shard) return;
    source_.Delete(shard, absl::StrCat("key", random_.Below(8)));
    for (int i = 0; i < 3; ++i) {
      source_.Put(shard, absl::StrCat("key", random_.Below(8)),
                  absl::StrCat(random_.Below(1'000'000)));
    }
  }

  void BeginPeriod() {
    source_.now += kWeek * static_cast<int>(1 + random_.Below(3));
    RunJob();
  }

  void StopShard(uint32_t shard) {
    if (source_.stopped_shard) return;
    source_.during_copy = [this, shard](const NewBackup&) {
      source_.stopped_shard = shard;
      return absl::OkStatus();
    };
    BeginPeriod();
  }

  void DeclareLost(uint32_t shard) {
    source_.DeclareLost(shard);
    if (shard == 0) is_half_restored_ = false;  // the receipt is lost, too
    has_lost_data_ = true;
    restored_.reset();
  }

  void ReplaceCluster() {
    source_.Replace();
    ++cluster_;
    has_lost_data_ = true;
    is_half_restored_ = false;
    restored_.reset();
  }

  void LosePower() {
    ++source_.facts.marks.all;
    has_lost_power_ = true;
    restored_.reset();
  }

  void InterruptJob() {
    std::string file;
    source_.during_copy = [&file](const NewBackup& backup) {
      file = backup.FileOf(0);
      return absl::AbortedError("killed");
    };
    if (random_.Chance(0.5)) source_.now += kWeek;
    RunJob();
    source_.during_copy = nullptr;
    // A process that is killed removes nothing.
    const fs::path unfinished = fs::path(file).parent_path();
    if (fs::exists(unfinished.parent_path())) {
      fs::create_directory(unfinished);
      std::ofstream(file) << "a part";
    }
  }

  // The operator takes one side of a break, or else the newest backup.
  void Restore(bool finishes) {
    if (made_.empty() || source_.stopped_shard) return;
    std::optional<size_t> index = made_.size() - 1;
    if (!gaps_.empty() && random_.Chance(0.8)) {
      index = BestBefore(gaps_[random_.Below(gaps_.size())]);
    }
    if (!index || made_[*index].is_corrupt) return;
    const Made& made = made_[*index];
    const auto folder = Choose(made.series, made.number);
    ASSERT_TRUE(folder.ok()) << folder.status();
    if (random_.Chance(0.2)) ReplaceCluster();
    source_.Restore(folder->backups().back(), made.data, finishes);
    is_half_restored_ = !finishes;
    restored_ = finishes && !made.is_missing_a_shard ? index : std::nullopt;
  }

  void Corrupt() {
    if (made_.empty()) return;
    const size_t index =
        made_.size() - 1 - random_.Below(std::min<size_t>(made_.size(), 8));
    const Made& hit = made_[index];
    if (!fs::exists(hit.Path())) return;
    // BreaksTest covers the manifests that closing a break depends on.
    const bool hits_manifest =
        index + 1 < made_.size() && index != restored_ && random_.Chance(0.5);
    std::ofstream(hit.Path() + (hits_manifest ? "/manifest.json" : "/shard-1"),
                  std::ios::app)
        << "?";
    has_changed_files_ = true;
    for (size_t i = index; i < made_.size(); ++i) {
      made_[i].is_corrupt |= made_[i].series == hit.series;
    }
  }

  void RunJob(const std::vector<std::string>& to_close = {}) {
    has_changed_files_ = true;
    const bool sees_restore = source_.stopped_shard != 0U;
    const bool is_killed = source_.during_copy != nullptr;
    std::vector<std::optional<size_t>> needed;
    std::optional<bool> opens_break;
    const BackupJob job{.path = directory_.path(),
                        .full_every = kWeek,
                        .keep_full = static_cast<uint32_t>(keep_),
                        .close_breaks = to_close,
                        .on_backup = [&](const std::string& series,
                                         size_t number, const Manifest&) {
                          if (!to_close.empty()) gaps_.clear();
                          opens_break =
                              NoteBackup(series, number, sees_restore);
                          needed = NeededBackups();
                        }};
    needed = NeededBackups();
    const size_t series_before = SeriesCount();
    testing::internal::CaptureStderr();
    const absl::Status status = RunBackupJob(job, &source_);
    const std::string notes = testing::internal::GetCapturedStderr();

    if (opens_break) {
      EXPECT_EQ(absl::IsDataLoss(status), *opens_break) << status;
      EXPECT_EQ(status.ok(), !*opens_break && made_.back().is_complete);
    } else {
      EXPECT_FALSE(status.ok());
      EXPECT_TRUE(is_killed || made_.back().is_corrupt) << status;
    }
    for (const std::optional<size_t>& index : needed) {
      if (!index) continue;
      EXPECT_TRUE(fs::exists(made_[*index].Path())) << made_[*index].Path();
      if (!HasCorruptionAfter(*index)) {
        EXPECT_THAT(notes, HasSubstr(made_[*index].Command() + "\n"));
      }
    }
    EXPECT_EQ(notes.find("--close-break") == std::string::npos, gaps_.empty())
        << notes;
    if (absl::IsDataLoss(status)) return;
    EXPECT_LE(SeriesCount(), MaxSeries());
    seen_->pruned += SeriesCount() < series_before;
    seen_->kept_for_a_break += !gaps_.empty() && SeriesCount() > keep_;
  }

  // Returns true if a break that stops a restore has opened.
  bool NoteBackup(const std::string& series, size_t number, bool sees_restore) {
    Made made{.series = series,
              .number = number,
              .cluster = cluster_,
              .data = source_.Data()};
    if (const std::optional<uint32_t> shard = source_.stopped_shard) {
      const bool stays = !made_.empty() && made_.back().cluster == cluster_ &&
                         !made_.back().is_corrupt;
      made.is_complete = false;
      made.data[*shard].clear();
      if (stays) made.data[*shard] = made_.back().data[*shard];
      made.is_missing_a_shard =
          !stays || (made_.back().is_missing_a_shard && missing_ == *shard);
      if (!stays) missing_ = *shard;
    }
    std::erase_if(gaps_, [this](const Gap& gap) {
      return gap.expires && source_.now > *gap.expires;
    });
    const bool is_break = has_lost_data_ || (is_half_restored_ && sees_restore);
    if (!made_.empty() && is_break) {
      gaps_.push_back({.position = made_.size()});
    } else if (!made_.empty() && has_lost_power_) {
      gaps_.push_back(
          {.position = made_.size(), .expires = source_.now + kWeek});
    }
    has_lost_data_ = has_lost_power_ = false;
    if (sees_restore) is_half_restored_ = false;
    if (restored_ && made.is_complete) {
      const size_t source = *std::exchange(restored_, std::nullopt);
      seen_->migrations += std::erase_if(gaps_, [source](const Gap& gap) {
                             return source < gap.position;
                           }) != 0;
    }
    made_.push_back(std::move(made));
    return is_break && !gaps_.empty() &&
           gaps_.back().position + 1 == made_.size();
  }

  // The last complete and intact backup that the directory still has.
  std::optional<size_t> BestBefore(const Gap& gap) const {
    for (size_t index = gap.position; index-- > 0;) {
      const Made& made = made_[index];
      if (made.is_complete && !made.is_corrupt && fs::exists(made.Path())) {
        return index;
      }
    }
    return std::nullopt;
  }

  std::vector<std::optional<size_t>> NeededBackups() const {
    std::vector<std::optional<size_t>> needed;
    needed.reserve(gaps_.size());
    for (const Gap& gap : gaps_) needed.push_back(BestBefore(gap));
    return needed;
  }

  // Messages read no data, so they may name a backup that is corrupt.
  bool HasCorruptionAfter(size_t index) const {
    for (size_t i = index; i < made_.size(); ++i) {
      if (made_[i].is_corrupt && fs::exists(made_[i].Path())) return true;
    }
    return false;
  }

  size_t SeriesCount() const {
    return std::count_if(fs::directory_iterator(directory_.path()), {},
                         [](const auto& one) { return one.is_directory(); });
  }

  // One for each cluster, two for each break, those that are of no full use,
  // and one that has just begun.
  size_t MaxSeries() const {
    std::set<int> clusters;
    std::set<std::string> flawed;
    for (const Made& made : made_) {
      clusters.insert(made.cluster);
      if ((made.is_corrupt || made.is_missing_a_shard) &&
          fs::exists(made.series)) {
        flawed.insert(made.series);
      }
    }
    return keep_ + clusters.size() + 2 * gaps_.size() + flawed.size() + 1;
  }

  static absl::StatusOr<BackupFolder> Choose(const std::string& path,
                                             size_t number) {
    WHALE_ASSIGN_OR_RETURN(const BackupHistory history,
                           BackupHistory::Read(path));
    return ChooseBackup(history, number);
  }

  static absl::StatusOr<TestData> Restored(const std::string& path,
                                           size_t number) {
    WHALE_ASSIGN_OR_RETURN(const BackupFolder folder, Choose(path, number));
    return DataIn(folder);
  }

  void CheckBreaks() const {
    if (gaps_.empty()) return;
    testing::internal::CaptureStdout();
    testing::internal::CaptureStderr();
    ListBackups(directory_.path(), {}).IgnoreError();
    testing::internal::GetCapturedStderr();
    const std::string list = testing::internal::GetCapturedStdout();
    for (const std::optional<size_t>& index : NeededBackups()) {
      if (!index) continue;
      const Made& made = made_[*index];
      EXPECT_THAT(list, ContainsRegex(absl::StrCat("\n +", made.number,
                                                   "  [^\n]* complete [^\n]*",
                                                   made.series, "\n")));
      const auto data = Restored(made.series, made.number);
      ASSERT_TRUE(data.ok()) << data.status();
      EXPECT_EQ(*data, made.data);
    }
  }

  void CheckPlainRestore() const {
    if (made_.empty()) return;
    const auto data = Restored(directory_.path(), 0);
    const auto stop = std::find_if(gaps_.rbegin(), gaps_.rend(),
                                   [](const Gap& gap) { return !gap.expires; });
    if (stop != gaps_.rend()) {
      ++seen_->refusals;
      ASSERT_TRUE(absl::IsFailedPrecondition(data.status())) << data.status();
      const std::string message = absl::StrCat(data.status().message(), "\n");
      EXPECT_THAT(message, HasSubstr(made_.back().Command() + "\n"));
      const std::optional<size_t> best = BestBefore(*stop);
      if (best && !HasCorruptionAfter(*best)) {
        EXPECT_THAT(message, HasSubstr(made_[*best].Command() + "\n"));
      }
    } else if (made_.back().is_corrupt) {
      EXPECT_TRUE(absl::IsDataLoss(data.status())) << data.status();
    } else {
      ASSERT_TRUE(data.ok()) << data.status();
      EXPECT_EQ(*data, made_.back().data);
    }
  }

  Prng random_;
  const size_t keep_;
  Seen* const seen_;
  TestDirectory directory_;
  TestSource source_;

  std::vector<Made> made_;          // also those that were pruned
  std::vector<Gap> gaps_;           // that are open
  bool has_changed_files_ = false;  // since they were last checked
  int cluster_ = 0;
  uint32_t missing_ = 0;  // the shard of Made::is_missing_a_shard
  // Since the last backup.
  bool has_lost_data_ = false;
  bool has_lost_power_ = false;
  bool is_half_restored_ = false;
  // The backup that the cluster has received in full, and not lost again.
  std::optional<size_t> restored_;
};

TEST(YearsTest, DirectoryKeepsAndOffersWhatTheOperatorNeeds) {
  Seen seen;
  for (uint64_t seed = 1; seed <= SampleOrFull(1U, 30U); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    Years(seed, &seen).Run(SampleOrFull(3, 5) * 52 * kWeek);
    ASSERT_FALSE(HasFailure());
  }
  EXPECT_GT(seen.refusals, 0);
  EXPECT_GT(seen.migrations, 0);
  EXPECT_GT(seen.pruned, 0);
  EXPECT_GT(seen.kept_for_a_break, 0);
}

}  // namespace
}  // namespace whale::tools::years_test
