// whale backup: writes the state of a running cluster into a folder, and later
// what has changed.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "tools/backup/breaks.h"
#include "tools/backup/choice.h"
#include "tools/backup/cluster_source.h"
#include "tools/backup/files/history.h"
#include "tools/backup/inspection.h"
#include "tools/backup/job.h"
#include "tools/base/output.h"
#include "tools/base/progress.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"

namespace whale::tools {
namespace {

struct BackupFlags : InspectionOptions {
  ClusterFlags cluster;
  BackupJob job;
  bool list = false;
  bool verify = false;
};

void PrintBackup(const BackupFlags& flags, const std::string& directory,
                 size_t number, const Manifest& manifest, double seconds) {
  if (flags.json) {
    nlohmann::ordered_json out = SummaryJson(directory, number, manifest);
    out["seconds"] = seconds;
    Print(out.dump() + "\n");
  } else if (!flags.quiet) {
    const FileSummary total = TotalOf(manifest);
    Print(absl::StrFormat("backup %d in %s: %d entries, %d bytes in %.2f s\n",
                          number, PrintableLine(directory), total.entries,
                          total.bytes, seconds));
    for (const VolumeBackup& volume : manifest.volumes) {
      Print(absl::StrFormat("volume %s: %d pages of these entries\n",
                            volume.name, volume.file.entries));
    }
  }
  FlushOutput().IgnoreError();  // Program reports it
}

absl::Status CheckBreaksAreOpen(const BackupJob& job) {
  WHALE_ASSIGN_OR_RETURN(const BackupHistory history,
                         BackupHistory::Read(job.path));
  for (const std::string& id : job.close_breaks) {
    if (id == kAllBreaks ||
        std::ranges::count(history.open_breaks(), id, &Break::id) != 0) {
      continue;
    }
    return absl::InvalidArgumentError(
        absl::StrCat(job.path, " has no open break ", QuotedInput(id),
                     "; whale backup --list shows those that it has"));
  }
  return absl::OkStatus();
}

absl::Status MakeBackup(const BackupFlags& flags, const Options& options) {
  // A file or variable may outlive the break, and must not stop the backups.
  if (options.HasArgument("--close-break")) {
    WHALE_RETURN_IF_ERROR(CheckBreaksAreOpen(flags.job));
  }
  Progress progress("backup", flags.quiet || !NotesAreOnTerminal());
  ClusterSource source(flags.cluster, flags.quiet, &progress);
  BackupJob job = flags.job;
  job.is_quiet = flags.quiet;
  job.on_backup = [&](const std::string& directory, size_t number,
                      const Manifest& manifest) {
    PrintBackup(flags, directory, number, manifest, progress.seconds());
  };
  return RunBackupJob(job, &source);
}

int RunBackup(const BackupFlags& flags, const Options& options) {
  const absl::Status directory = CheckIsNoStream(flags.job.path);
  if (!directory.ok()) return PrintError(directory);
  if (flags.list && flags.verify) {
    return PrintError(absl::InvalidArgumentError(
        "--list reads no data and --verify reads all; give one of them"));
  }
  if (flags.job.keep_full != 0 &&
      flags.job.full_every == absl::ZeroDuration()) {
    return PrintError(absl::InvalidArgumentError(
        "--keep-full removes only what --full-every has made; give both"));
  }
  const absl::Status status = flags.list ? ListBackups(flags.job.path, flags)
                              : flags.verify
                                  ? VerifyBackups(flags.job.path, flags)
                                  : MakeBackup(flags, options);
  return status.ok() ? kExitOk : PrintError(status);
}

}  // namespace

void RegisterBackup(Program& program) {
  Command& command = program.Add(
      "backup", "Backs up a running cluster into a directory",
      "The first backup in a directory has all keys. Each further one has what "
      "has changed since, and needs\nall earlier ones. Clients can continue to "
      "write. The backup has each shard as it was at one moment:\nall "
      "writes to its keys before, and none after. It has each volume as it was "
      "after one transaction.\nwhale restore reads the "
      "directory.\n\nAn interrupted backup is ignored, and the next one "
      "removes its files. If a shard is unavailable, or the cluster has lost a "
      "volume or values, the backup has all the rest, names what is missing, "
      "and the exit code is 2. So it is for the first backup after a break: a "
      "new cluster, lost data, a rollback or an unfinished restore.");
  auto flags = std::make_shared<BackupFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  command.options.AddDuration(
      "full-every", &flags->job.full_every,
      "start a full backup in a new subdirectory of DIR in each period of this "
      "length, such as 168h, and for a new cluster; 0: never");
  command.options.AddCount(
      "keep-full", &flags->job.keep_full,
      "then remove all but this many of those subdirectories. Each cluster "
      "keeps its newest with a verified backup that is not partial, and so "
      "does each open break; 0: keep "
      "all");
  command.options.AddList(
      "close-break", &flags->job.close_breaks,
      "close these breaks before the backup, or `all`: what the cluster has is "
      "right, and the backups before them may be pruned");
  command.options.AddFlag("list", &flags->list,
                          "only list the backups in the directory");
  command.options.AddFlag(
      "all", &flags->all,
      "with --list --json: all series, not only the newest");
  command.options.AddFlag("verify", &flags->verify,
                          "only check all files in the directory");
  command.options.AddFlag("quiet", &flags->quiet, "no progress, no summary");
  command.options.AddFlag("json", &flags->json, "print the summary as JSON");
  command.options.AddArgument(
      "DIR", &flags->job.path,
      "directory of the backups; created if it is missing");
  command.options.UnneededIf(
      {"Connection", "Security", "full-every", "keep-full", "close-break"},
      "--list and --verify read only the directory",
      [flags] { return flags->list || flags->verify; });
  command.options.IgnoredIf({"all"}, "it is for --list",
                            [flags] { return !flags->list; });
  command.run = [flags, &command] {
    return RunBackup(*flags, command.options);
  };
}

}  // namespace whale::tools
