#include "tools/backup/shard_state.h"

#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "common/reserved_keys.h"
#include "common/status_macros.h"
#include "tools/backup/volume_image.h"

namespace whale::tools {

absl::StatusOr<ShardState> ShardState::Read(const BackupFolder& folder,
                                            size_t number, size_t shard) {
  ShardState state(folder, number, shard);
  WHALE_RETURN_IF_ERROR(state.ReadKeys());
  return state;
}

absl::Status ShardState::ReadKeys() {
  struct Newest {
    uint64_t version = 0;
    bool is_deleted = false;
  };
  absl::flat_hash_map<std::string, Newest> newest;
  Entry entry;
  for (size_t number = number_; number > 0; --number) {
    if (shard_ >= folder_.ShardsOf(number)) continue;  // before its split
    WHALE_ASSIGN_OR_RETURN(EntryReader file, folder_.OpenFile(number, shard_));
    while (true) {
      WHALE_ASSIGN_OR_RETURN(const bool more, file.Next(&entry));
      if (!more) break;
      Newest& found = newest[entry.key];
      if (entry.version < found.version) continue;
      found = {.version = entry.version,
               .is_deleted = entry.kind == EntryKind::kDeleted};
    }
    if (folder_.backups()[number - 1].shards[shard_].names_all_keys) break;
  }
  for (const auto& [key, found] : newest) {
    // An old release has copied some keys of volumes, which do not fit
    // together.
    if (found.is_deleted || IsVolumeKey(key)) continue;
    versions_.emplace(key, found.version);
  }
  return absl::OkStatus();
}

absl::Status ShardState::Visit(
    absl::FunctionRef<absl::Status(const Entry&)> visit) {
  Entry entry;
  // Newest first: after a fork, older files have other values for a version.
  for (size_t number = number_; number > 0; --number) {
    if (shard_ >= folder_.ShardsOf(number)) continue;  // before its split
    WHALE_ASSIGN_OR_RETURN(EntryReader file, folder_.OpenFile(number, shard_));
    while (true) {
      WHALE_ASSIGN_OR_RETURN(const bool more, file.Next(&entry));
      if (!more) break;
      if (entry.kind != EntryKind::kPut) continue;
      const auto wanted = versions_.find(entry.key);
      if (wanted == versions_.end() || wanted->second != entry.version) {
        continue;
      }
      versions_.erase(wanted);
      WHALE_RETURN_IF_ERROR(visit(entry));
    }
  }
  if (versions_.empty()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      folder_.path(), ": the values of ", versions_.size(), " keys of shard ",
      shard_, " are in none of the backups, such as that of ",
      QuotedInput(versions_.begin()->first),
      "; restore an earlier backup (--backup)"));
}

absl::StatusOr<uint64_t> CheckBackup(const BackupFolder& folder, size_t number,
                                     Progress* progress) {
  uint64_t keys = 0;
  for (size_t shard = 0; shard < folder.ShardsOf(number); ++shard) {
    WHALE_ASSIGN_OR_RETURN(ShardState state,
                           ShardState::Read(folder, number, shard));
    WHALE_RETURN_IF_ERROR(state.Visit([&](const Entry&) {
      progress->Turn(++keys);
      return absl::OkStatus();
    }));
  }
  WHALE_RETURN_IF_ERROR(CheckVolumes(folder, number));
  return keys;
}

}  // namespace whale::tools
