#include "tools/backup/rotation.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <system_error>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "common/replacement_file.h"
#include "common/status_macros.h"
#include "tools/backup/shard_state.h"
#include "tools/output.h"

namespace whale::tools {
namespace {

constexpr size_t kSeriesClusterDigits = 12;

struct Series {
  std::string path;
  uint32_t number = 0;
  std::string cluster;    // the first digits of its uuid
  bool is_empty = false;  // its first backup has never completed
};

// Newest first.
absl::StatusOr<std::vector<Series>> ListSeries(const std::string& path) {
  std::vector<Series> all;
  std::error_code error;
  for (std::filesystem::directory_iterator it(path, error), end;
       !error && it != end; it.increment(error)) {
    const std::vector<std::string> parts =
        absl::StrSplit(it->path().filename().string(), '-');
    Series series{.path = it->path().string(), .cluster = parts.back()};
    if (parts.size() == 4 && parts[0] == "full" &&
        absl::SimpleAtoi(parts[1], &series.number) &&
        series.cluster.size() == kSeriesClusterDigits) {
      series.is_empty =
          absl::IsNotFound(BackupFolder::Open(series.path, 1).status());
      all.push_back(std::move(series));
    }
  }
  if (error && error != std::errc::no_such_file_or_directory) {
    return absl::InvalidArgumentError(
        absl::StrCat("cannot read ", path, ": ", error.message()));
  }
  std::sort(all.begin(), all.end(), [](const Series& a, const Series& b) {
    return a.number > b.number;
  });
  return all;
}

bool IsOfThisPeriod(const Series& series, absl::Duration period,
                    absl::Time now) {
  const auto folder = BackupFolder::Open(series.path);
  if (!folder.ok()) {
    PrintNote(absl::StrCat("whale: warning: starting a new full backup: ",
                           folder.status().message()));
    return false;
  }
  absl::Time first;
  return absl::ParseTime(absl::RFC3339_sec, folder->backups()[0].time, &first,
                         nullptr) &&
         (first - absl::UnixEpoch()) / period ==
             (now - absl::UnixEpoch()) / period;
}

// Verifies the newest backup that is not partial.
absl::Status VerifySeries(const Series& series, Progress* progress) {
  WHALE_ASSIGN_OR_RETURN(const BackupFolder folder,
                         BackupFolder::Open(series.path));
  for (size_t number = folder.backups().size(); number > 0; --number) {
    if (!IsPartial(folder.backups()[number - 1])) {
      return CheckBackup(folder, number, progress).status();
    }
  }
  return absl::DataLossError(series.path + " has only partial backups");
}

// `series`: of one cluster, newest first. Returns those up to number `last`
// that the cluster can do without.
std::vector<Series> Dispensable(std::vector<Series> series, uint32_t last,
                                Progress* progress) {
  if (series.size() == 1 || series.back().number > last) return {};
  const auto verified =
      std::find_if(series.begin(), series.end(), [&](const Series& one) {
        const absl::Status status = VerifySeries(one, progress);
        if (!status.ok()) {
          PrintNote(absl::StrCat("whale: warning: keeping older backups: ",
                                 status.message()));
        }
        return status.ok();
      });
  if (verified == series.end()) return {};
  series.erase(verified);
  std::erase_if(series,
                [last](const Series& one) { return one.number > last; });
  return series;
}

absl::Status RemovalStatus(const std::string& path, std::error_code error) {
  if (!error) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("cannot remove ", path, ": ", error.message()));
}

// An interrupted removal must not leave what looks like a shorter series.
absl::Status MoveToTrash(const Series& series, const std::string& trash) {
  WHALE_ASSIGN_OR_RETURN(const auto lock,
                         daemon::DirectoryLock::Take(series.path));
  std::error_code error;
  std::filesystem::rename(series.path, trash, error);
  WHALE_RETURN_IF_ERROR(RemovalStatus(series.path, error));
  return SyncDirectoryOf(trash);
}

absl::Status EmptyTrash(const std::string& trash) {
  std::error_code error;
  std::filesystem::remove_all(trash, error);
  return RemovalStatus(trash, error);
}

}  // namespace

absl::StatusOr<std::string> NewestSeriesIn(const std::string& path) {
  if (path.ends_with("/.")) return path;
  WHALE_ASSIGN_OR_RETURN(const std::vector<Series> all, ListSeries(path));
  for (const Series& series : all) {
    if (series.is_empty) continue;
    // Rotation may have been turned off again.
    const auto own = BackupFolder::Open(path);
    const auto rotated = BackupFolder::Open(series.path);
    const bool is_own_newer =
        own.ok() && rotated.ok() &&
        own->backups().back().time > rotated->backups().back().time;
    return is_own_newer ? path : series.path;
  }
  return path;
}

absl::StatusOr<BackupFolder> OpenNewestSeries(const std::string& path,
                                              size_t most) {
  WHALE_ASSIGN_OR_RETURN(const std::string newest, NewestSeriesIn(path));
  return BackupFolder::Open(newest, most);
}

absl::StatusOr<Rotation> Rotation::Open(const std::string& path) {
  WHALE_RETURN_IF_ERROR(daemon::MakeDirectory(path));
  WHALE_ASSIGN_OR_RETURN(auto lock, daemon::DirectoryLock::Take(path));
  return Rotation(path, std::move(lock));
}

absl::StatusOr<std::string> Rotation::SeriesFor(const std::string& cluster,
                                                absl::Duration period,
                                                absl::Time now) const {
  WHALE_ASSIGN_OR_RETURN(const std::vector<Series> all, ListSeries(path_));
  if (!all.empty() && cluster.starts_with(all[0].cluster) &&
      (all[0].is_empty || IsOfThisPeriod(all[0], period, now))) {
    return all[0].path;
  }
  return absl::StrFormat("%s/full-%06d-%s-%s", path_,
                         all.empty() ? 1 : all[0].number + 1,
                         absl::FormatTime("%Y%m%d", now, absl::UTCTimeZone()),
                         cluster.substr(0, kSeriesClusterDigits));
}

absl::Status Rotation::Prune(size_t keep, Progress* progress,
                             std::vector<std::string>* pruned) const {
  const std::string trash = path_ + "/pruned-series";
  WHALE_RETURN_IF_ERROR(EmptyTrash(trash));
  WHALE_ASSIGN_OR_RETURN(std::vector<Series> all, ListSeries(path_));
  std::erase_if(all, [](const Series& series) { return series.is_empty; });
  if (all.size() <= keep) return absl::OkStatus();
  // The new series must be durable before an old one is removed.
  WHALE_RETURN_IF_ERROR(SyncDirectoryOf(all[0].path));
  std::map<std::string, std::vector<Series>> by_cluster;
  for (const Series& series : all) by_cluster[series.cluster].push_back(series);
  for (const auto& [cluster, series] : by_cluster) {
    for (const Series& old : Dispensable(series, all[keep].number, progress)) {
      WHALE_RETURN_IF_ERROR(MoveToTrash(old, trash));
      pruned->push_back(old.path);
      WHALE_RETURN_IF_ERROR(EmptyTrash(trash));
    }
  }
  return absl::OkStatus();
}

}  // namespace whale::tools
