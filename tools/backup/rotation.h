// A directory with several series of backups, for `whale backup --full-every`.
//
//   DIR/full-000001-20260101-CLUSTER/   a series, laid out as in folder.h
//   DIR/full-000002-20260108-CLUSTER/   the next period, or another cluster
//   DIR/pruned-series/                  being removed
//   DIR/000001/ ..                      made without rotation; never removed
//
// A series is a full backup and those that build on it. The number orders the
// series, so a wrong clock cannot make an old one look new.
//
// Thread-safety: none. DIR/lock keeps other backups out.
#ifndef WHALE_TOOLS_BACKUP_ROTATION_H_
#define WHALE_TOOLS_BACKUP_ROTATION_H_

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "daemon/private_directory.h"
#include "tools/backup/folder.h"
#include "tools/progress.h"

namespace whale::tools {

// Returns the directory with the newest backup: `path`, or a series in it. A
// path that ends in "/." always stands for itself. Errors: kInvalidArgument.
absl::StatusOr<std::string> NewestSeriesIn(const std::string& path);
// Opens that directory as BackupFolder::Open does.
absl::StatusOr<BackupFolder> OpenNewestSeries(const std::string& path,
                                              size_t most = SIZE_MAX);

class Rotation {
 public:
  // Creates and locks the directory. Errors: as DirectoryLock::Take.
  static absl::StatusOr<Rotation> Open(const std::string& path);

  // Returns the directory for the next backup, which may not exist yet. Periods
  // count from 1970, so they do not drift with the duration of backups.
  absl::StatusOr<std::string> SeriesFor(const std::string& cluster,
                                        absl::Duration period,
                                        absl::Time now) const;

  // Removes all series but the newest `keep`, and adds their paths to `pruned`.
  // It spares each cluster's newest series with a backup that is not partial
  // and whose files it has just verified, and all series of a cluster that has
  // no such backup.
  absl::Status Prune(size_t keep, Progress* progress,
                     std::vector<std::string>* pruned) const;

 private:
  Rotation(std::string path, std::unique_ptr<daemon::DirectoryLock> lock)
      : path_(std::move(path)), lock_(std::move(lock)) {}

  std::string path_;
  std::unique_ptr<daemon::DirectoryLock> lock_;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_ROTATION_H_
