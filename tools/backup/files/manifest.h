// The manifest of a backup says what its files must be. A backup without one is
// not complete.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_BACKUP_FILES_MANIFEST_H_
#define WHALE_TOOLS_BACKUP_FILES_MANIFEST_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "tools/backup/files/entry_file.h"
#include "tools/backup/files/history_record.h"

namespace whale::tools {

// One shard in a backup: its state at `lsn`.
struct ShardBackup {
  uint64_t lsn = 0;
  // The file names every key that the shard had, so other keys of earlier
  // backups are gone. Otherwise it has only what has changed since.
  bool names_all_keys = false;
  FileSummary file;
  // The server processes that held the shard. While one of them runs, nobody
  // has put an old copy of the shard back. Empty in backups of old releases.
  std::vector<uint64_t> incarnations;
  // The shard's history is not that of the backup before, so earlier files may
  // have other values under the same versions. This file has all values.
  bool is_forked = false;
  // The shard was unavailable, and the file is empty. So the backup has the
  // shard as the one before has it; with `names_all_keys`, not at all.
  bool is_skipped = false;
  // No later epoch had begun when the shard reached `lsn`. 0: not known.
  uint64_t epoch = 0;
  uint64_t epoch_id = 0;  // as in logstore/lineage.h; 0: not known
  bool operator==(const ShardBackup&) const = default;
};

// One volume in a backup (volume_image.h).
struct VolumeBackup {
  std::string name;
  std::string id;
  uint64_t bytes = 0;
  // Otherwise the file has the pages that differ from the backup before.
  bool has_all_pages = false;
  FileSummary file;
  bool operator==(const VolumeBackup&) const = default;
};

struct Manifest {
  std::string cluster;  // its uuid, in hexadecimal
  std::string time;     // when the backup was complete, RFC 3339 in UTC
  std::vector<ShardBackup> shards;
  // IdentityOf the backup before; 0: there is none, or an old release wrote it.
  uint64_t builds_on = 0;
  std::vector<VolumeBackup> volumes;
  // The shards that the cluster had before its first split; 0: there was none.
  // With the number of `shards`, it gives their ranges (common/hash_range.h).
  uint32_t first_shards = 0;
  // What the cluster had lost, and the backup therefore does not have: volumes,
  // and values that were declared lost, whose keys are not known.
  std::vector<std::string> lost_volumes;
  uint64_t lost_values = 0;
  // Volumes were unavailable. `volumes` are as the backup before has them.
  bool skips_volumes = false;
  // Absent in backups of releases up to 0.15.
  std::optional<HistoryRecord> history;
  bool operator==(const Manifest&) const = default;
};

// Returns the number of shards with which the cluster was formed.
uint32_t FirstShardsOf(const Manifest& manifest);
// Returns true if `earlier` has the shard, with the range that it has in a
// cluster of `shards`. Only then can the next backup of it build on `earlier`.
bool HasSameRange(const Manifest& earlier, uint32_t shard, uint32_t shards);

std::optional<size_t> IndexOfVolume(const Manifest& manifest,
                                    const std::string& name);

// Returns the numbers of the shards that were unavailable.
std::vector<size_t> SkippedShardsOf(const Manifest& manifest);
// Returns true if the backup has not read all that the cluster had.
bool IsPartial(const Manifest& manifest);
// A sentence on each part that the backup does not have.
std::vector<std::string> GapsOf(const Manifest& manifest);

// Entries and bytes of all its files.
FileSummary TotalOf(const Manifest& manifest);
// Returns true if it adds no entry and no volume.
bool HasNothing(const Manifest& manifest);
// Reads Manifest::time. Returns 1970 for any other text.
absl::Time TimeIn(const std::string& text);

// Tells a backup from all others, wherever its directory is.
std::string FingerprintOf(const Manifest& manifest);
// Tells a backup from others with its number. Never 0.
uint64_t IdentityOf(const Manifest& manifest);

// JSON with a checksum of itself.
std::string ToText(const Manifest& manifest);
// Errors: kDataLoss, also for more than 4 MiB, 8 levels, or 64 members of an
// object; the caller says in which file.
absl::StatusOr<Manifest> ParseManifest(const std::string& text);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BACKUP_FILES_MANIFEST_H_
