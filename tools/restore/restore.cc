// whale restore: writes the keys of a backup into a cluster.
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/printable.h"
#include "common/reserved_keys.h"
#include "common/status_macros.h"
#include "tools/backup/choice.h"
#include "tools/backup/cluster_source.h"
#include "tools/backup/files/folder.h"
#include "tools/backup/files/history.h"
#include "tools/backup/files/receipt.h"
#include "tools/backup/files/shard_state.h"
#include "tools/backup/first_version.h"
#include "tools/backup/volume_copy.h"
#include "tools/base/output.h"
#include "tools/base/progress.h"
#include "tools/load/loader.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/restore/refill_plan.h"
#include "tools/restore/restore_lost.h"
#include "whale/volume.h"

namespace whale::tools {
namespace {

// Writes the keys of a backup.
class Restorer {
 public:
  Restorer(Client* client, const ClusterFlags& cluster, bool is_quiet)
      : loader_({.cluster = cluster, .command = "restore", .quiet = is_quiet},
                client) {}

  absl::Status Restore(const BackupFolder& folder, size_t number) {
    const absl::Status reading = WriteShards(folder, number);
    WHALE_RETURN_IF_ERROR(loader_.Drain());
    WHALE_RETURN_IF_ERROR(reading);
    return loader_.CheckRetention();
  }

  uint64_t keys() const { return loader_.records(); }
  uint64_t expired() const { return expired_; }
  double seconds() const { return loader_.seconds(); }

 private:
  absl::Status WriteShards(const BackupFolder& folder, size_t number) {
    for (size_t shard = 0; shard < folder.ShardsOf(number); ++shard) {
      WHALE_ASSIGN_OR_RETURN(ShardState state,
                             ShardState::Read(folder, number, shard));
      WHALE_RETURN_IF_ERROR(
          state.Visit([this](const Entry& entry) { return Write(entry); }));
    }
    return absl::OkStatus();
  }

  absl::Status Write(const Entry& entry) {
    // A release that knew no volumes may have backed up some of their changes.
    if (!CheckOrdinaryKey(entry.key).ok()) return absl::OkStatus();
    WriteOptions write{.typed = entry.typed};
    if (entry.expires_ms != 0) {
      write.lifetime = absl::FromUnixMillis(entry.expires_ms) - absl::Now();
      if (write.lifetime <= absl::ZeroDuration()) {
        ++expired_;
        return absl::OkStatus();
      }
    }
    return loader_.Put(entry.key, entry.value, write);
  }

  Loader loader_;
  uint64_t expired_ = 0;
};

// kFailedPrecondition: there are keys or volumes.
absl::Status CheckIsEmpty(Client* client, const ClientOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const auto volumes, Volume::List(options));
  if (!volumes.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the cluster has volumes, such as ", volumes[0].name));
  }
  ListOptions list{.with_reserved = true};
  do {
    WHALE_ASSIGN_OR_RETURN(ListResult page, client->ListKeys(list));
    // Deleted volumes, earlier restores and shared scripts leave keys behind.
    std::erase_if(page.keys, [](const ListedKey& listed) {
      return !IsBackedUpAsKey(listed.key);
    });
    if (!page.keys.empty()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the cluster has keys, such as ", QuotedInput(page.keys[0].key)));
    }
    list.cursor = std::move(page.cursor);
  } while (!list.cursor.empty());
  return absl::OkStatus();
}

// Adds to the refusal of CheckIsEmpty what to do, with the harmless way first.
absl::Status WithWaysToRestore(const absl::Status& refusal,
                               const RestoreFlags& flags,
                               const BackupHistory& history, Client* client) {
  if (!absl::IsFailedPrecondition(refusal)) return refusal;
  std::string refill;
  if (const auto facts = LookAtCluster(flags.cluster, client); facts.ok()) {
    const auto plan = PlanRefill(history, flags.backup, *facts);
    if (plan.ok() && !plan->sources.empty()) {
      refill =
          "give --lost to refill only the shards that were declared lost. "
          "Otherwise ";
    }
  }
  return absl::FailedPreconditionError(
      absl::StrCat(refusal.message(), "; ", refill,
                   "restore into an empty one, or give ", kOverwriteAdvice));
}

// kFailedPrecondition: the target could give versions, and so fencing tokens,
// that an earlier cluster has given.
absl::Status CheckVersionsGrow(const RestoreFlags& flags,
                               const BackupHistory& history,
                               const Manifest& source, Client* client) {
  if (flags.allows_lower_versions) return absl::OkStatus();
  WHALE_ASSIGN_OR_RETURN(const ClusterFacts target,
                         LookAtCluster(flags.cluster, client));
  if (source.cluster == target.cluster || !MayRepeatVersions(history, target)) {
    return absl::OkStatus();
  }
  const uint64_t advised = FirstVersionAfter(history);
  return absl::FailedPreconditionError(absl::StrCat(
      "nothing was restored: this cluster would give versions and fencing "
      "tokens that the old one has already given. ",
      advised == 0
          ? "No cluster can begin above them, so reset the versions that "
            "programs have kept, and give"
          : absl::StrCat("Restore into a new cluster whose coordinators start "
                         "with --first-version ",
                         advised,
                         " (an empty store and empty pools, or whale dev with "
                         "that flag). If no program keeps versions of the old "
                         "cluster, as with a copy for tests, give"),
      " --allow-lower-versions"));
}

// Tells backups that the cluster is half filled, before the first write.
absl::StatusOr<RestoreReceipt> AnnounceRestore(const ClusterFlags& flags,
                                               const Manifest& source,
                                               Client* client) {
  WHALE_ASSIGN_OR_RETURN(const ClusterFacts target,
                         LookAtCluster(flags, client));
  RestoreReceipt receipt =
      BeginReceipt(source, target, absl::ToUnixMicros(absl::Now()));
  const absl::Status status = WriteReceipt(receipt, client);
  if (status.ok()) return receipt;
  return absl::Status(status.code(),
                      absl::StrCat("nothing was restored: ", status.message()));
}

void FinishReceipt(RestoreReceipt receipt, Client* client) {
  receipt.is_finished = true;
  const absl::Status status = WriteReceipt(receipt, client);
  if (status.ok()) return;
  PrintNote(absl::StrCat(
      "whale: warning: all was restored, but the next backup may report an "
      "unfinished restore: ",
      status.message()));
}

absl::Status PartialRestoreError(const BackupHistory& history,
                                 const BackupFolder& folder) {
  const auto restored = history.Find(FingerprintOf(folder.backups().back()));
  const auto complete = history.LastCompleteBefore(restored.value_or(0));
  return absl::DataLossError(absl::StrCat(
      "backup ", folder.backups().size(),
      " is partial, and all that it has was restored; ",
      complete ? absl::StrCat("for the last complete one before it, run `",
                              RestoreCommand(history, *complete),
                              "` on an empty cluster")
               : "whale backup --list shows which backups are not partial"));
}

absl::Status Restore(const RestoreFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const BackupHistory history,
                         BackupHistory::Read(flags.folder));
  WHALE_ASSIGN_OR_RETURN(const BackupFolder folder,
                         ChooseBackup(history, flags.backup));
  if (!flags.quiet && folder.path() != flags.folder) {
    PrintNote("restoring from " + folder.path());
  }
  const size_t number = folder.backups().size();
  WHALE_ASSIGN_OR_RETURN(const auto client, ConnectTo(flags.cluster));
  WHALE_ASSIGN_OR_RETURN(const ClientOptions options,
                         ClientOptionsOf(flags.cluster));
  if (!flags.overwrite) {
    WHALE_RETURN_IF_ERROR(WithWaysToRestore(CheckIsEmpty(client.get(), options),
                                            flags, history, client.get()));
  }
  WHALE_RETURN_IF_ERROR(
      CheckVersionsGrow(flags, history, folder.backups().back(), client.get()));
  // Nothing is written if a file is damaged.
  const bool is_quiet = flags.quiet || !NotesAreOnTerminal();
  Progress checks("verify", is_quiet);
  WHALE_RETURN_IF_ERROR(CheckBackup(folder, number, &checks).status());
  Restorer restorer(client.get(), flags.cluster, is_quiet);
  WHALE_ASSIGN_OR_RETURN(
      const RestoreReceipt receipt,
      AnnounceRestore(flags.cluster, folder.backups().back(), client.get()));
  absl::Status status = restorer.Restore(folder, number);
  const std::vector<VolumeBackup>& volumes = folder.backups().back().volumes;
  const auto replaces =
      flags.overwrite ? volume::Replaces::kAny : volume::Replaces::kNothing;
  for (size_t i = 0; i < volumes.size() && status.ok(); ++i) {
    status = RestoreVolume(options, folder, volumes[i], replaces, flags.quiet);
  }
  if (!status.ok()) {
    return absl::Status(status.code(),
                        absl::StrCat(status.message(), " (", restorer.keys(),
                                     " keys were written; run it again with ",
                                     kOverwriteAdvice, ")"));
  }
  FinishReceipt(receipt, client.get());
  WarnOfGaps(folder.backups().back());
  if (flags.json) {
    const nlohmann::ordered_json out = {
        {"backup", number},          {"time", folder.backups().back().time},
        {"keys", restorer.keys()},   {"expired", restorer.expired()},
        {"volumes", volumes.size()}, {"seconds", restorer.seconds()}};
    Print(out.dump() + "\n");
  } else if (!flags.quiet) {
    Print(absl::StrFormat(
        "restored backup %d of %s: %d keys in %.2f s, and %d had expired\n",
        number, folder.backups().back().time, restorer.keys(),
        restorer.seconds(), restorer.expired()));
    for (const VolumeBackup& volume : volumes) {
      Print(absl::StrCat("restored volume ", volume.name, "\n"));
    }
  }
  if (!IsPartial(folder.backups().back())) return absl::OkStatus();
  FlushOutput().IgnoreError();  // Program reports it
  return PartialRestoreError(history, folder);
}

int RunRestore(const RestoreFlags& flags) {
  if (flags.lost && flags.overwrite) {
    return PrintError(absl::InvalidArgumentError(
        "--lost keeps all keys that exist, and --overwrite undoes later "
        "writes; give one of them"));
  }
  if (flags.dry_run && !flags.lost) {
    return PrintError(
        absl::InvalidArgumentError("--dry-run needs --lost; to check a backup, "
                                   "run whale backup --verify"));
  }
  const absl::Status status = flags.lost ? RestoreLost(flags) : Restore(flags);
  return status.ok() ? kExitOk : PrintError(status);
}

}  // namespace

void RegisterRestore(Program& program) {
  Command& command = program.Add(
      "restore", "Writes the keys of a backup into the cluster",
      "Reads a directory of whale backup, and first checks all its files. "
      "The keys get new versions. Another cluster than the backup's must have "
      "been formed with the --first-version that whale backup --list "
      "prints.\nKeys with a TTL expire at their original "
      "time. Volumes are restored after the keys.\n\nIf the newest backup "
      "follows an open break, such as a new cluster or lost data, it restores "
      "nothing without --backup, and prints the command for each side.\n\n"
      "After whale admin declare-lost has emptied shards, use --lost. Keys "
      "that exist stay, and the backup's other values for them are saved in "
      "DIR/unrestored-*.tsv. So stop clients that update hashes, sets or "
      "counters until it ends. Keys of those shards and volumes that were "
      "deleted since the backup return. A volume whose name is taken is saved "
      "as DIR/unrestored-*.img. If something stays lost, the exit code "
      "is 2.");
  auto flags = std::make_shared<RestoreFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  command.options.AddCount("backup", &flags->backup,
                           "number of the backup, as whale backup --list shows "
                           "it, in the newest series of DIR; 0: the newest, or "
                           "with --lost the last one before each loss");
  command.options.AddFlag("lost", &flags->lost,
                          "write only absent keys of the shards that were "
                          "declared lost, and volumes that do not open");
  command.options.AddFlag("dry-run", &flags->dry_run,
                          "with --lost: only show what it would restore");
  command.options.AddFlag(
      "overwrite", &flags->overwrite,
      "also write into a cluster that has keys. This undoes later writes to "
      "all keys and volumes of the backup, and fences the volumes' writers. "
      "Other keys stay");
  command.options.AddFlag(
      "allow-lower-versions", &flags->allows_lower_versions,
      "also write into a cluster that gives versions and fencing tokens of the "
      "backup's cluster again, such as a copy for tests");
  command.options.UnneededIf({"allow-lower-versions"},
                             "--lost writes only into the backup's own cluster",
                             [flags] { return flags->lost; });
  command.options.AddFlag("quiet", &flags->quiet, "no progress, no summary");
  command.options.AddFlag("json", &flags->json, "print the summary as JSON");
  command.options.AddArgument(
      "DIR", &flags->folder,
      "directory of the backups, or one that whale backup --list shows. Of its "
      "subdirectories, the newest is used; DIR/. ignores them");
  command.run = [flags] { return RunRestore(*flags); };
}

}  // namespace whale::tools
