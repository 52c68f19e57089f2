// whale restore: writes the keys of a backup into a cluster.
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "gateway/store/database_keys.h"
#include "tools/backup/choice.h"
#include "tools/backup/cluster_source.h"
#include "tools/backup/files/folder.h"
#include "tools/backup/files/history.h"
#include "tools/backup/files/receipt.h"
#include "tools/backup/files/shard_state.h"
#include "tools/backup/first_version.h"
#include "tools/base/output.h"
#include "tools/base/progress.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/restore/refill_plan.h"
#include "tools/restore/restore_lost.h"
#include "tools/restore/restorer.h"
#include "whale/volume.h"

namespace whale::tools {
namespace {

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

// As CheckIsEmpty, but returns true if the cluster has an unfinished restore of
// `source`. The refusal says what to do, with the harmless ways first.
absl::StatusOr<bool> CheckIsEmptyOrUnfinished(const RestoreFlags& flags,
                                              const BackupHistory& history,
                                              const Manifest& source,
                                              Client* client) {
  WHALE_ASSIGN_OR_RETURN(const ClientOptions options,
                         ClientOptionsOf(flags.cluster));
  const absl::Status refusal = CheckIsEmpty(client, options);
  if (refusal.ok()) return false;
  if (!absl::IsFailedPrecondition(refusal)) return refusal;
  WHALE_ASSIGN_OR_RETURN(const ClusterFacts facts,
                         LookAtCluster(flags.cluster, client));
  const std::optional<RestoreReceipt>& last = facts.receipt;
  if (last && last->began_us != 0 && !last->is_finished && !last->overwrites &&
      last->source == BeginReceipt(source, facts, 0).source) {
    return true;
  }
  const auto plan = PlanRefill(history, flags.backup, facts);
  return absl::FailedPreconditionError(absl::StrCat(
      refusal.message(), "; ",
      plan.ok() && !plan->sources.empty()
          ? "give --lost to refill only the shards that were declared lost. "
            "Otherwise "
          : "",
      "restore into an empty one, give --prefix for only the absent keys of a "
      "part, or give ",
      kOverwriteAdvice));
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

// A restore of a part writes no receipt. Otherwise it would close a break, and
// pruning could remove the only backup that has the other parts.
absl::Status RestoreAll(const RestoreFlags& flags, const Manifest& source,
                        Client* client, Restorer* restorer) {
  WHALE_ASSIGN_OR_RETURN(const ClientOptions options,
                         ClientOptionsOf(flags.cluster));
  WHALE_ASSIGN_OR_RETURN(const ClusterFacts target,
                         LookAtCluster(flags.cluster, client));
  // It tells backups that the cluster is half filled.
  RestoreReceipt receipt =
      BeginReceipt(source, target, absl::ToUnixMicros(absl::Now()));
  receipt.overwrites = flags.overwrite;
  WHALE_RETURN_IF_ERROR(WriteReceipt(receipt, client));
  WHALE_RETURN_IF_ERROR(restorer->RestoreKeys());
  WHALE_RETURN_IF_ERROR(restorer->RestoreVolumes(options));
  receipt.is_finished = true;
  return WriteReceipt(receipt, client);
}

void PrintRestored(const RestoreFlags& flags, const BackupFolder& folder,
                   const Restorer& restorer) {
  const RestoreReport& report = restorer.report();
  const size_t number = folder.backups().size();
  const std::string& time = folder.backups().back().time;
  if (flags.json) {
    std::vector<std::string> files = report.saved_files;
    for (std::string& path : files) path = Printable(path);
    const nlohmann::ordered_json out = {{"backup", number},
                                        {"time", time},
                                        {"keys", restorer.written_keys()},
                                        {"existing", report.existing},
                                        {"expired", report.expired},
                                        {"differing", report.differing},
                                        {"saved_files", files},
                                        {"volumes", report.volumes.size()},
                                        {"seconds", restorer.seconds()}};
    Print(out.dump() + "\n");
  } else if (!flags.quiet) {
    Print(absl::StrFormat(
        "restored backup %d of %s: %d keys in %.2f s, and %d had expired\n",
        number, time, restorer.written_keys(), restorer.seconds(),
        report.expired));
    if (report.existing != 0) {
      Print(absl::StrCat(report.existing, " more keys exist and stay\n"));
    }
    for (const std::string& name : report.volumes) {
      Print(absl::StrCat("restored volume ", name, "\n"));
    }
  }
  FlushOutput().IgnoreError();  // Program reports it
}

absl::Status PartialRestoreError(const RestoreFlags& flags,
                                 const BackupHistory& history,
                                 const BackupFolder& folder) {
  const auto restored = history.Find(FingerprintOf(folder.backups().back()));
  const auto complete = history.LastCompleteBefore(restored.value_or(0));
  return absl::DataLossError(absl::StrCat(
      "backup ", folder.backups().size(),
      " is partial, and all that it has was restored; ",
      complete ? absl::StrCat("for the last complete one before it, run `",
                              RestoreCommand(history, *complete),
                              flags.prefix ? "` with the same --prefix"
                                           : "` on an empty cluster")
               : "whale backup --list shows which backups are not partial"));
}

// Only a restore that has finished prints its summary, also if it then fails.
absl::Status Conclude(const RestoreFlags& flags, const BackupHistory& history,
                      const BackupFolder& folder, const Restorer& restorer) {
  const RestoreReport& report = restorer.report();
  WarnOfGaps(folder.backups().back());
  if (flags.prefix &&
      restorer.written_keys() + report.existing + report.expired == 0) {
    return absl::NotFoundError(absl::StrCat(
        "nothing was restored: backup ", folder.backups().size(),
        " has no key with this prefix in database ", flags.database,
        "; if the keys were deleted before it, choose an earlier one with "
        "--backup"));
  }
  PrintRestored(flags, folder, restorer);
  if (IsPartial(folder.backups().back())) {
    return PartialRestoreError(flags, history, folder);
  }
  if (report.saved_files.empty()) return absl::OkStatus();
  return absl::AlreadyExistsError(
      "the restore has finished with conflicts, so do not repeat it; take what "
      "you need from the saved files");
}

absl::Status Restore(const RestoreFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const BackupHistory history,
                         BackupHistory::Read(flags.folder));
  WHALE_ASSIGN_OR_RETURN(const BackupFolder folder,
                         ChooseBackup(history, flags.backup));
  if (!flags.quiet && folder.path() != flags.folder) {
    PrintNote("restoring from " + folder.path());
  }
  const Manifest& source = folder.backups().back();
  WHALE_ASSIGN_OR_RETURN(const auto client, ConnectTo(flags.cluster));
  bool is_repeat = false;
  if (!flags.overwrite && !flags.prefix) {
    WHALE_ASSIGN_OR_RETURN(
        is_repeat,
        CheckIsEmptyOrUnfinished(flags, history, source, client.get()));
  }
  WHALE_RETURN_IF_ERROR(
      CheckVersionsGrow(flags, history, source, client.get()));
  // Nothing is written if a file is damaged.
  const bool is_quiet = flags.quiet || !NotesAreOnTerminal();
  Progress checks("verify", is_quiet);
  WHALE_RETURN_IF_ERROR(
      CheckBackup(folder, folder.backups().size(), &checks).status());
  Restorer restorer(flags, folder, client.get(), is_quiet);
  const absl::Status status =
      flags.prefix ? restorer.RestoreKeys()
                   : RestoreAll(flags, source, client.get(), &restorer);
  if (flags.prefix && restorer.written_keys() != 0) {
    PrintNote(
        "whale: warning: keys with this prefix that were deleted on purpose "
        "since the backup have returned, too");
  }
  // An absent key may be one that the interrupted restore has already written.
  if (is_repeat &&
      (restorer.written_keys() != 0 || !restorer.report().volumes.empty())) {
    PrintNote(
        "whale: warning: this restore repeats an unfinished one, so keys and "
        "volumes of the backup that clients have deleted since then have "
        "returned");
  }
  if (status.ok()) return Conclude(flags, history, folder, restorer);
  return {status.code(),
          absl::StrCat(
              status.message(), " (", restorer.written_keys(),
              " keys were written; ",
              absl::IsDataLoss(status)
                  ? "if a key or volume has lost its data, delete it, and then "
                  : "",
              "run the same command again)")};
}

// A variable or file that is meant for `whale list` must not change what is
// restored, so only the command line chooses a part.
absl::Status CheckPart(const RestoreFlags& flags, const Options& options) {
  const bool has_database = options.HasArgument("--database");
  if (flags.prefix && (flags.lost || !options.HasArgument("--prefix"))) {
    return absl::InvalidArgumentError(
        "nothing was restored: --prefix counts only on the command line, and "
        "not with --lost; give it there, or remove its setting");
  }
  if (flags.prefix == "" && !has_database) {
    return absl::InvalidArgumentError(
        "--prefix is empty; give at least one byte, or also give --database "
        "for all keys of that database");
  }
  if (!flags.prefix && (flags.database != 0 || has_database)) {
    return absl::InvalidArgumentError(
        "nothing was restored: --database and its setting need --prefix, which "
        "may be empty; to restore all databases, leave out --database, and set "
        "WHALE_DATABASE=0");
  }
  return absl::OkStatus();
}

absl::Status RunRestore(const RestoreFlags& flags, const Options& options) {
  if (flags.lost && flags.overwrite) {
    return absl::InvalidArgumentError(
        "--lost keeps all keys that exist, and --overwrite undoes later "
        "writes; give one of them");
  }
  if (flags.dry_run && !flags.lost) {
    return absl::InvalidArgumentError(
        "--dry-run needs --lost; to check a backup, run whale backup --verify");
  }
  WHALE_RETURN_IF_ERROR(CheckIsNoStream(flags.folder));
  WHALE_RETURN_IF_ERROR(CheckPart(flags, options));
  return flags.lost ? RestoreLost(flags) : Restore(flags);
}

}  // namespace

void RegisterRestore(Program& program) {
  Command& command = program.Add(
      "restore", "Writes the keys of a backup into the cluster",
      "Reads a directory of whale backup, and first checks all its files. "
      "The keys get new versions. Another cluster than the backup's must have "
      "been formed with the --first-version that whale backup --list "
      "prints.\nKeys with a TTL expire at their original "
      "time. Volumes are restored after the keys.\n\nThe cluster must be "
      "empty, or have an unfinished restore of this backup. Without "
      "--overwrite, keys and volumes that exist stay. If they differ from "
      "those of the backup, the backup's are saved as DIR/unrestored-*, and "
      "the exit code is 2.\n\n"
      "--prefix restores only the absent keys of a part, into a cluster that "
      "may have keys. Keys that were deleted on purpose since the backup "
      "return too. It restores no volume, and closes no break.\n\nIf the "
      "newest backup "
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
  command.options.Add(
      "prefix", "TEXT", "",
      "only the keys that begin with this; only on the command line",
      [flags](std::string_view text) {
        flags->prefix = text;
        return absl::OkStatus();
      });
  command.options.AddCount(
      "database", &flags->database,
      "with --prefix: database of the gateway; 0 has the keys of the SDKs", 0,
      gateway::kDatabaseCount - 1);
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
  command.run = [flags, &command] {
    const absl::Status status = RunRestore(*flags, command.options);
    return status.ok() ? kExitOk : PrintError(status);
  };
}

}  // namespace whale::tools
