#include "tools/restore/restorer.h"

#include <ranges>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "gateway/store/database_keys.h"
#include "tools/backup/files/shard_state.h"
#include "tools/backup/volume_copy.h"
#include "tools/base/output.h"
#include "tools/base/shell_word.h"
#include "tools/restore/refill.h"
#include "whale/volume.h"

namespace whale::tools {
namespace {

// The values that they have in the cluster may be of any size.
constexpr size_t kMaxComparedKeys = 64;

}  // namespace

Restorer::Restorer(const RestoreFlags& flags, const BackupFolder& folder,
                   Client* client, bool is_quiet)
    : flags_(flags),
      folder_(folder),
      client_(client),
      loader_(
          {.cluster = flags.cluster, .command = "restore", .quiet = is_quiet},
          client),
      differing_(flags.folder) {
  loader_.set_on_existing([this](const Mutation& put) {
    const absl::Time expires = put.options.expires;
    to_compare_.push_back({.expires_ms = expires == absl::InfiniteFuture()
                                             ? 0
                                             : absl::ToUnixMillis(expires),
                           .key = std::string(put.key),
                           .value = std::string(put.value),
                           .typed = put.options.typed});
  });
}

absl::Status Restorer::RestoreKeys() {
  const absl::Status reading = WriteShards();
  WHALE_RETURN_IF_ERROR(loader_.Drain());
  WHALE_RETURN_IF_ERROR(reading);
  WHALE_RETURN_IF_ERROR(CompareExisting());
  WHALE_RETURN_IF_ERROR(SaveDiffering());
  return loader_.CheckRetention();
}

absl::Status Restorer::WriteShards() {
  const size_t number = folder_.backups().size();
  for (size_t shard = 0; shard < folder_.ShardsOf(number); ++shard) {
    WHALE_ASSIGN_OR_RETURN(ShardState state,
                           ShardState::Read(folder_, number, shard));
    WHALE_RETURN_IF_ERROR(
        state.Visit([this](const Entry& entry) { return Write(entry); }));
  }
  return absl::OkStatus();
}

absl::Status Restorer::Write(const Entry& entry) {
  const auto [database, name] = gateway::SplitStoredKey(entry.key);
  if (flags_.prefix &&
      (database != flags_.database || !name.starts_with(*flags_.prefix))) {
    return absl::OkStatus();
  }
  if (ExpiryOf(entry) <= absl::Now()) {
    ++report_.expired;
    return absl::OkStatus();
  }
  WHALE_RETURN_IF_ERROR(loader_.Put(entry.key, entry.value,
                                    {.if_absent = !flags_.overwrite,
                                     .expires = ExpiryOf(entry),
                                     .typed = entry.typed}));
  return to_compare_.empty() ? absl::OkStatus() : CompareExisting();
}

absl::Status Restorer::CompareExisting() {
  const std::vector<Entry> entries = std::exchange(to_compare_, {});
  for (const auto part : entries | std::views::chunk(kMaxComparedKeys)) {
    std::vector<std::string_view> keys;
    for (const Entry& entry : part) keys.push_back(entry.key);
    WHALE_ASSIGN_OR_RETURN(const auto found, client_->MultiGet(keys));
    for (const auto& [entry, read] : std::views::zip(part, found)) {
      WHALE_RETURN_IF_ERROR(Compare(entry, read));
    }
  }
  return absl::OkStatus();
}

// A key that is gone again never had the backup's value, for all that is known.
absl::Status Restorer::Compare(const Entry& entry,
                               const absl::StatusOr<ReadResult>& found) {
  if (!found.ok() && !absl::IsNotFound(found.status())) return found.status();
  if (ExpiryOf(entry) <= absl::Now()) {
    ++report_.expired;
    return absl::OkStatus();
  }
  ++report_.existing;
  if (found.ok() && found->value == entry.value &&
      found->typed == entry.typed) {
    return absl::OkStatus();
  }
  if (report_.differing++ == 0) first_differing_ = entry.key;
  differing_.Add(entry);
  return absl::OkStatus();
}

absl::Status Restorer::SaveDiffering() {
  if (report_.differing == 0) return absl::OkStatus();
  const std::string conflict = absl::StrCat(
      report_.differing, " keys have other values than in the backup, such as ",
      QuotedInput(gateway::SplitStoredKey(first_differing_).second),
      ". They stay, and the backup's values ");
  const absl::StatusOr<std::string> path = differing_.Commit();
  if (!path.ok()) {
    return {path.status().code(),
            absl::StrCat(conflict, "are not saved: ", path.status().message())};
  }
  report_.saved_files.push_back(*path);
  PrintNote(
      absl::StrCat("whale: ", conflict,
                   "are saved. To replace the keys by those, run: whale load ",
                   ShellWord(*path), " --format tsv"));
  return absl::OkStatus();
}

absl::Status Restorer::RestoreVolumes(const ClientOptions& options) {
  const auto replaces =
      flags_.overwrite ? volume::Replaces::kAny : volume::Replaces::kNothing;
  for (const VolumeBackup& volume : folder_.backups().back().volumes) {
    const absl::Status status =
        RestoreVolume(options, folder_, volume, replaces, flags_.quiet);
    if (!absl::IsAlreadyExists(status)) {
      WHALE_RETURN_IF_ERROR(status);
      report_.volumes.push_back(volume.name);
      continue;
    }
    // The cluster had no volume when the restore began, and only a restore
    // keeps an id. So an interrupted run has written this one.
    WHALE_ASSIGN_OR_RETURN(const VolumeInfo found,
                           Volume::Describe(options, volume.name));
    if (found.id == volume.id) continue;
    WHALE_ASSIGN_OR_RETURN(
        const std::string path,
        SaveUnrestoredVolume(flags_.folder, folder_, volume));
    report_.saved_files.push_back(path);
    PrintNote(absl::StrCat(
        "whale: another volume has the name ", volume.name,
        ". It stays, and the backup's volume is saved. To put that back, run: "
        "whale volume import ",
        volume.name, " ", ShellWord(path), " --replace"));
  }
  return absl::OkStatus();
}

}  // namespace whale::tools
