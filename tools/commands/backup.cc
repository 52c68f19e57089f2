// whale backup: writes the state of a running cluster into a folder, and later
// what has changed.
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "proto/shard_counts.h"
#include "tools/backup/folder.h"
#include "tools/backup/rotation.h"
#include "tools/backup/shard_copy.h"
#include "tools/backup/shard_state.h"
#include "tools/backup/skipping.h"
#include "tools/backup/volume_copy.h"
#include "tools/options/cluster_flags.h"
#include "tools/output.h"
#include "tools/program.h"
#include "tools/progress.h"

namespace whale::tools {
namespace {

struct BackupFlags {
  ClusterFlags cluster;
  absl::Duration full_every;  // 0: no rotation
  uint32_t keep_full = 0;     // 0: all
  bool list = false;
  bool verify = false;
  bool quiet = false;
  bool json = false;
  std::string folder;
};

std::string Now() {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::Now(),
                          absl::UTCTimeZone());
}

struct Sums {
  uint64_t entries = 0;
  uint64_t bytes = 0;
  size_t listed_shards = 0;  // whose keys were all listed
  size_t forked_shards = 0;
};
Sums SumsOf(const Manifest& manifest) {
  Sums sums;
  for (const ShardBackup& shard : manifest.shards) {
    sums.entries += shard.file.entries;
    sums.bytes += shard.file.bytes;
    sums.listed_shards += shard.names_all_keys && !shard.is_skipped;
    sums.forked_shards += shard.is_forked;
  }
  for (const VolumeBackup& volume : manifest.volumes) {
    sums.entries += volume.file.entries;
    sums.bytes += volume.file.bytes;
  }
  return sums;
}

// {"backup": ..} for the first, and so on.
nlohmann::ordered_json ToJson(const std::string& directory, size_t number,
                              const Manifest& manifest) {
  const Sums sums = SumsOf(manifest);
  return {{"backup", number},
          {"time", manifest.time},
          {"cluster", manifest.cluster},
          {"shards", manifest.shards.size()},
          {"listed_shards", sums.listed_shards},
          {"forked_shards", sums.forked_shards},
          {"volumes", manifest.volumes.size()},
          {"lost_volumes", manifest.lost_volumes},
          {"lost_values", manifest.lost_values},
          {"skipped_shards", SkippedShardsOf(manifest)},
          {"skipped_volumes", manifest.skips_volumes},
          {"entries", sums.entries},
          {"bytes", sums.bytes},
          {"directory", Printable(directory)}};
}

absl::StatusOr<proto::ClusterStatus> StatusOf(const ClusterFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const auto coordinators,
                         OpenCoordinators(flags.cluster, flags.security));
  auto status = coordinators->GetStatus(flags.timeout);
  if (!status.ok()) return WithCure(status.status());
  return status;
}

// The processes that hold a shard now.
std::vector<uint64_t> IncarnationsOf(const proto::ClusterMap& map,
                                     uint32_t shard) {
  const auto& members = map.shards(static_cast<int>(shard)).members();
  std::vector<uint64_t> incarnations;
  for (const proto::ServerEntry& server : map.servers()) {
    if (server.alive() && absl::c_linear_search(members, server.server_id())) {
      incarnations.push_back(server.incarnation());
    }
  }
  return incarnations;
}

// Returns true if the shard's log is known to continue that of `earlier`.
bool Continues(const proto::ClusterStatus& status, uint32_t shard,
               const ShardBackup& earlier) {
  for (const proto::ShardLost& lost : status.lost()) {
    if (lost.shard() == shard && lost.writes().begin() < earlier.lsn &&
        earlier.lsn < lost.writes().end()) {
      return false;
    }
  }
  return absl::c_any_of(IncarnationsOf(status.map(), shard), [&](uint64_t one) {
    return absl::c_linear_search(earlier.incarnations, one);
  });
}

// `earlier`: the backups so far, if there are any.
absl::StatusOr<ShardBackup> BackUpShard(
    Client* client, const proto::ClusterStatus& status,
    const std::optional<BackupFolder>& earlier, ShardCopyOptions options,
    Progress* progress, uint64_t* entries) {
  const uint32_t shard = options.shard;
  EarlierState state;
  // After a split, parent and child are copied whole.
  if (earlier && HasSameRange(earlier->backups().back(), shard,
                              CountsOf(status.map()).named)) {
    WHALE_ASSIGN_OR_RETURN(state, EarlierState::Read(*earlier, shard));
    options.earlier = &state;
    options.trusts_versions =
        Continues(status, shard, earlier->backups().back().shards[shard]);
  }
  WHALE_ASSIGN_OR_RETURN(
      ShardBackup copied,
      CopyShard(client, std::move(options), progress, entries));
  copied.incarnations = IncarnationsOf(status.map(), shard);
  if (copied.is_forked) {
    PrintNote(absl::StrCat(
        "whale: warning: shard ", shard, " does not continue backup ",
        earlier->backups().size(),
        ": it was rolled back or has lost writes. All its keys were copied; "
        "the earlier backups stay as they are"));
  }
  return copied;
}

// Returns a status from a moment at which no keys are between two shards.
absl::StatusOr<proto::ClusterStatus> StatusBetweenSplits(
    const ClusterFlags& flags) {
  const absl::Time deadline = absl::Now() + flags.timeout;
  while (true) {
    WHALE_ASSIGN_OR_RETURN(proto::ClusterStatus status, StatusOf(flags));
    const ShardCounts counts = CountsOf(status.map());
    if (counts.named == counts.kept) return status;
    if (absl::Now() > deadline) {
      return absl::UnavailableError(absl::StrCat(
          "shard ", counts.kept,
          " is still taking over its keys in a split; see whale status, and "
          "back up again when it serves"));
    }
    absl::SleepFor(absl::Milliseconds(20));
  }
}

absl::StatusOr<std::vector<ShardBackup>> BackUpShards(
    const ClusterFlags& flags, const proto::ClusterStatus& status,
    const std::optional<BackupFolder>& earlier, const NewBackup& backup,
    Progress* progress) {
  // After the status, so that the client knows all its shards.
  WHALE_ASSIGN_OR_RETURN(const auto client, ConnectTo(flags));
  std::vector<ShardBackup> shards;
  uint64_t entries = 0;
  const uint32_t count = CountsOf(status.map()).named;
  uint32_t skipped = 0;
  for (uint32_t shard = 0; shard < count; ++shard) {
    auto copied = BackUpShard(client.get(), status, earlier,
                              {.shard = shard, .file = backup.FileOf(shard)},
                              progress, &entries);
    if (IsOutage(copied.status())) {
      const auto now = StatusOf(flags);
      // A backup without any shard is none.
      if (now.ok() && IsUnreadable(*now, shard) && ++skipped < count) {
        PrintNote(absl::StrCat("whale: warning: ", copied.status().message()));
        copied = SkipShard(shard, count, earlier, backup);
      }
    }
    WHALE_RETURN_IF_ERROR(copied.status());
    shards.push_back(*std::move(copied));
  }
  return shards;
}

// Fills in the shards. Begins again whenever a shard was split meanwhile: keys
// may then have left it for a child that was not copied.
absl::Status BackUpAcrossSplits(const ClusterFlags& flags,
                                proto::ClusterStatus status,
                                const std::optional<BackupFolder>& earlier,
                                const NewBackup& backup, Progress* progress,
                                Manifest* manifest) {
  while (true) {
    const ShardCounts counts = CountsOf(status.map());
    auto shards = BackUpShards(flags, status, earlier, backup, progress);
    auto after = StatusBetweenSplits(flags);
    if (after.ok() && CountsOf(after->map()) != counts) {
      status = *std::move(after);
      continue;
    }
    WHALE_ASSIGN_OR_RETURN(manifest->shards, std::move(shards));
    manifest->first_shards = counts.was_split() ? counts.first : 0;
    WHALE_RETURN_IF_ERROR(after.status());
    for (const proto::ShardMissing& missing : after->missing()) {
      manifest->lost_values += missing.lost_values();
    }
    return absl::OkStatus();
  }
}

// Without one, each export lists for itself, and reports what is wrong.
volume::PageDirectory SharedListing(const ClusterFlags& flags,
                                    const ClientOptions& options,
                                    const Manifest& manifest) {
  if (IsPartial(manifest)) return {};
  auto pages = volume::PageDirectory::Read(options);
  const auto status = StatusOf(flags);
  if (!pages.ok() || !status.ok() || !status->missing().empty()) return {};
  return *std::move(pages);
}

// The lost values that the cluster's last backup in `path` has reported.
uint64_t KnownLostValues(const std::string& path, const std::string& cluster) {
  const auto folder = BackupFolder::Open(NewestSeriesIn(path).value_or(path));
  if (!folder.ok() || folder->backups().back().cluster != cluster) return 0;
  return folder->backups().back().lost_values;
}

// A lost volume can be replaced. Lost values may stay so for good, so only the
// first backup without them fails. `known`: as KnownLostValues.
absl::Status ReportGaps(const Manifest& manifest, uint64_t known) {
  FlushOutput().IgnoreError();  // Program reports it
  WarnOfGaps(manifest);
  if (IsPartial(manifest)) {
    return absl::UnavailableError(
        "the backup has only the shards that serve; see whale status, and back "
        "up again when all do");
  }
  if (manifest.lost_volumes.empty() && manifest.lost_values <= known) {
    return absl::OkStatus();
  }
  return absl::DataLossError(absl::StrCat(
      "the cluster has lost data, and the backup has all the rest; keep the "
      "earlier backups",
      manifest.lost_volumes.empty()
          ? ""
          : ", and restore or delete the volumes that are named above"));
}

// `rotation`: null without --full-every.
absl::Status MakeBackup(const BackupFlags& flags, const Rotation* rotation) {
  Progress progress("backup", flags.quiet || !NotesAreOnTerminal());
  WHALE_RETURN_IF_ERROR(ConnectTo(flags.cluster).status());  // names the cure
  WHALE_ASSIGN_OR_RETURN(const proto::ClusterStatus status,
                         StatusBetweenSplits(flags.cluster));
  const proto::ClusterMap& map = status.map();
  Manifest manifest{.cluster = absl::BytesToHexString(map.cluster_uuid())};
  const uint64_t known_lost = KnownLostValues(flags.folder, manifest.cluster);
  std::string path = flags.folder;
  if (rotation != nullptr) {
    WHALE_ASSIGN_OR_RETURN(
        path,
        rotation->SeriesFor(manifest.cluster, flags.full_every, absl::Now()));
  }
  WHALE_ASSIGN_OR_RETURN(
      const auto backup,
      NewBackup::Begin(path, manifest.cluster, CountsOf(map).first));
  std::optional<BackupFolder> earlier;
  if (backup->number() > 1) {
    WHALE_ASSIGN_OR_RETURN(earlier, BackupFolder::Open(path));
  }
  WHALE_RETURN_IF_ERROR(BackUpAcrossSplits(flags.cluster, status, earlier,
                                           *backup, &progress, &manifest));
  WHALE_ASSIGN_OR_RETURN(const ClientOptions options,
                         ClientOptionsOf(flags.cluster));
  absl::Status volumes =
      BackUpVolumes(options, SharedListing(flags.cluster, options, manifest),
                    earlier, *backup, flags.quiet, &manifest);
  // A volume has keys in all shards.
  if (IsOutage(volumes) && IsPartial(manifest)) {
    volumes = SkipVolumes(earlier, *backup, &manifest);
  }
  WHALE_RETURN_IF_ERROR(volumes);
  manifest.time = Now();
  WHALE_RETURN_IF_ERROR(backup->Commit(manifest));
  if (flags.json) {
    nlohmann::ordered_json out = ToJson(path, backup->number(), manifest);
    out["seconds"] = progress.seconds();
    Print(out.dump() + "\n");
  } else if (!flags.quiet) {
    const Sums sums = SumsOf(manifest);
    Print(absl::StrFormat("backup %d in %s: %d entries, %d bytes in %.2f s\n",
                          backup->number(), path, sums.entries, sums.bytes,
                          progress.seconds()));
    for (const VolumeBackup& volume : manifest.volumes) {
      Print(absl::StrFormat("volume %s: %d pages of these entries\n",
                            volume.name, volume.file.entries));
    }
  }
  return ReportGaps(manifest, known_lost);
}

absl::Status MakeRotatedBackup(const BackupFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const Rotation rotation, Rotation::Open(flags.folder));
  absl::Status status = MakeBackup(flags, &rotation);
  // Other failures do not stop the pruning, which may free a full disk.
  if (flags.keep_full == 0 || absl::IsDataLoss(status)) return status;
  Progress progress("verify", flags.quiet || !NotesAreOnTerminal());
  std::vector<std::string> pruned;
  status.Update(rotation.Prune(flags.keep_full, &progress, &pruned));
  for (const std::string& path : pruned) {
    if (!flags.quiet) PrintNote("pruned " + path);
  }
  return status;
}

absl::Status ListBackups(const BackupFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const BackupFolder folder,
                         OpenNewestSeries(flags.folder));
  if (folder.path() != flags.folder) PrintNote("in " + folder.path() + ":");
  if (!flags.json)
    Print("BACKUP  COMPLETE AT              ENTRIES        BYTES\n");
  for (size_t number = 1; number <= folder.backups().size(); ++number) {
    const Manifest& manifest = folder.backups()[number - 1];
    const Sums sums = SumsOf(manifest);
    Print(flags.json ? ToJson(folder.path(), number, manifest).dump() + "\n"
                     : absl::StrFormat("%6d  %s  %10d  %11d%s\n", number,
                                       manifest.time, sums.entries, sums.bytes,
                                       IsPartial(manifest) ? "  partial" : ""));
  }
  return absl::OkStatus();
}

absl::Status VerifyBackups(const BackupFlags& flags) {
  WHALE_ASSIGN_OR_RETURN(const BackupFolder folder,
                         OpenNewestSeries(flags.folder));
  const size_t newest = folder.backups().size();
  Progress progress("verify", flags.quiet || !NotesAreOnTerminal());
  WHALE_ASSIGN_OR_RETURN(const uint64_t keys,
                         CheckBackup(folder, newest, &progress));
  WarnOfGaps(folder.backups().back());
  if (flags.json) {
    nlohmann::ordered_json out =
        ToJson(folder.path(), newest, folder.backups().back());
    out["keys"] = keys;
    Print(out.dump() + "\n");
  } else if (!flags.quiet) {
    Print(absl::StrFormat(
        "%s: all files are intact; backup %d of %s has %d keys\n",
        folder.path(), newest, folder.backups().back().time, keys));
  }
  return absl::OkStatus();
}

int RunBackup(const BackupFlags& flags) {
  if (flags.list && flags.verify) {
    return PrintError(absl::InvalidArgumentError(
        "--list reads no data and --verify reads all; give one of them"));
  }
  const bool rotates = flags.full_every != absl::ZeroDuration();
  if (flags.keep_full != 0 && !rotates) {
    return PrintError(absl::InvalidArgumentError(
        "--keep-full removes only what --full-every has made; give both"));
  }
  const absl::Status status = flags.list     ? ListBackups(flags)
                              : flags.verify ? VerifyBackups(flags)
                              : rotates      ? MakeRotatedBackup(flags)
                                             : MakeBackup(flags, nullptr);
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
      "and the exit code is 2.");
  auto flags = std::make_shared<BackupFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  command.options.AddDuration(
      "full-every", &flags->full_every,
      "start a full backup in a new subdirectory of DIR in each period of this "
      "length, such as 168h, and for a new cluster; 0: never");
  command.options.AddCount(
      "keep-full", &flags->keep_full,
      "then remove all but this many of those subdirectories. Each cluster "
      "keeps its newest with a verified backup that is not partial; 0: keep "
      "all");
  command.options.AddFlag("list", &flags->list,
                          "only list the backups in the directory");
  command.options.AddFlag("verify", &flags->verify,
                          "only check all files in the directory");
  command.options.AddFlag("quiet", &flags->quiet, "no progress, no summary");
  command.options.AddFlag("json", &flags->json, "print the summary as JSON");
  command.options.AddArgument(
      "DIR", &flags->folder,
      "directory of the backups; created if it is missing");
  command.options.IgnoredIf(
      {"Connection", "Security", "full-every", "keep-full"},
      "--list and --verify read only the directory",
      [flags] { return flags->list || flags->verify; });
  command.run = [flags] { return RunBackup(*flags); };
}

}  // namespace whale::tools
