#include "tools/backup/skipping.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/status_macros.h"

namespace whale::tools {
namespace {

absl::StatusOr<FileSummary> WriteEmptyFile(const std::string& file) {
  WHALE_ASSIGN_OR_RETURN(EntryWriter output, EntryWriter::Create(file));
  WHALE_RETURN_IF_ERROR(output.Commit());
  return output.summary();
}

}  // namespace

bool IsOutage(const absl::Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error);
}

bool IsUnreadable(const proto::ClusterStatus& status, uint32_t shard) {
  const auto index = static_cast<int>(shard);
  return (index < status.map().shards_size() &&
          !status.map().shards(index).active()) ||
         std::ranges::any_of(status.missing(), [shard](const auto& missing) {
           return missing.shard() == shard && missing.values() != 0;
         });
}

absl::StatusOr<ShardBackup> SkipShard(
    uint32_t shard, uint32_t shards, const std::optional<BackupFolder>& earlier,
    const NewBackup& backup) {
  ShardBackup skipped{.names_all_keys = true, .is_skipped = true};
  WHALE_ASSIGN_OR_RETURN(skipped.file, WriteEmptyFile(backup.FileOf(shard)));
  if (earlier && HasSameRange(earlier->backups().back(), shard, shards)) {
    const ShardBackup& before = earlier->backups().back().shards[shard];
    skipped.lsn = before.lsn;
    skipped.epoch = before.epoch;
    skipped.epoch_id = before.epoch_id;
    skipped.incarnations = before.incarnations;
    skipped.names_all_keys = before.is_skipped && before.names_all_keys;
  }
  return skipped;
}

absl::Status SkipVolumes(const std::optional<BackupFolder>& earlier,
                         const NewBackup& backup, Manifest* manifest) {
  manifest->skips_volumes = true;
  manifest->volumes.clear();
  manifest->lost_volumes.clear();
  if (!earlier) return absl::OkStatus();
  manifest->lost_volumes = earlier->backups().back().lost_volumes;
  for (VolumeBackup volume : earlier->backups().back().volumes) {
    volume.has_all_pages = false;
    WHALE_ASSIGN_OR_RETURN(
        volume.file,
        WriteEmptyFile(backup.VolumeFileOf(manifest->volumes.size())));
    manifest->volumes.push_back(std::move(volume));
  }
  return absl::OkStatus();
}

}  // namespace whale::tools
