// whale watch: prints changes of keys as they come.
#include "whale/watch.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <string_view>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "daemon/base/signals.h"
#include "gateway/store/database_keys.h"
#include "tools/base/outlast.h"
#include "tools/base/output.h"
#include "tools/keys/operation.h"
#include "tools/keys/position_file.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/records/format_record.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

// So often the command looks whether it has to stop.
constexpr absl::Duration kWatchSlice = absl::Milliseconds(100);

struct WatchFlags {
  ClusterFlags cluster;
  std::string prefix;
  std::string position_file;
  int database = 0;
  bool with_expiry = false;
  bool keys_only = false;
  bool quiet = false;
  bool json = false;
};

std::atomic<bool> watch_must_stop = false;
// A stop waits for a slow disk, or the next run would repeat changes.
std::mutex storing_position;

absl::Status StorePosition(const Watch& watch, PositionFile* file) {
  const std::lock_guard lock(storing_position);
  return file->Store(watch);
}

// Call it before any other thread starts.
void StopWatchOnSignal() {
  daemon::BlockSignals();
  std::thread([] {
    while (
        !daemon::AsksToStop(daemon::WaitForSignal(absl::InfiniteDuration()))) {
    }
    watch_must_stop = true;
    // The command may be waiting for a server, or for the reader of its output.
    // It flushes before each read, so nothing is left in its buffer then.
    absl::SleepFor(absl::Seconds(1));
    const std::lock_guard lock(storing_position);
    _exit(kExitOk);
  }).detach();
}

std::string ChangeText(const std::string& key, const Change& change,
                       uint64_t ttl_ms, bool keys_only) {
  if (keys_only) {
    return Printable((change.value ? "put\t" : "delete\t") +
                     FormatRecord(RecordFormat::kTsv, key,
                                  absl::StrCat(change.version), ttl_ms,
                                  /*typed=*/false));
  }
  if (change.expired) return Printable("expire\t" + EscapeField(key) + "\n");
  // Also into a pipe, whose end is often a terminal.
  return Printable(change.value ? "put\t" + FormatRecord(RecordFormat::kTsv,
                                                         key, *change.value,
                                                         ttl_ms, change.typed)
                                : "delete\t" + EscapeField(key) + "\n");
}

std::string ChangeJson(const std::string& key, const Change& change,
                       uint64_t ttl_ms, bool keys_only, uint32_t shard,
                       const std::string& position) {
  nlohmann::ordered_json json = {{"change", change.value ? "put" : "delete"}};
  json.update(
      change.value && !keys_only
          ? nlohmann::ordered_json::parse(FormatRecord(
                RecordFormat::kJson, key, *change.value, ttl_ms, change.typed))
          : KeyJson(key));
  if (keys_only && ttl_ms != 0) json["ttl_ms"] = ttl_ms;
  if (change.expired) json["expired"] = true;
  json["version"] = change.version;
  json["shard"] = shard;
  if (!position.empty()) json["position"] = position;
  return json.dump() + "\n";
}

// `hidden_bytes`: of each key, which name its database.
void ShowChanges(const WatchFlags& flags, size_t hidden_bytes,
                 const Watch& watch, const WatchResult& result) {
  const bool shows_positions = flags.json && !flags.position_file.empty();
  size_t unshown = result.changes.size();
  for (const Change& change : result.changes) {
    --unshown;
    if (change.synced) {
      Print(flags.json ? "{\"change\":\"synced\"}\n" : "synced\n");
      continue;
    }
    const std::string position = shows_positions ? watch.position(unshown) : "";
    const std::string key = change.key.substr(hidden_bytes);
    const uint64_t ttl_ms =
        change.expires == absl::InfiniteFuture()
            ? 0
            : std::max<int64_t>(
                  absl::ToInt64Milliseconds(change.expires - absl::Now()), 1);
    Print(flags.json ? ChangeJson(key, change, ttl_ms, flags.keys_only,
                                  result.shard, position)
                     : ChangeText(key, change, ttl_ms, flags.keys_only));
  }
}

void ShowStalls(const WatchResult& result, std::set<uint32_t>* stalled) {
  if (result.resumed && stalled->erase(result.shard) != 0) {
    PrintNote(absl::StrCat("watch: shard ", result.shard,
                           " replies again; no change was missed"));
  }
  if (!result.stalled.ok() && stalled->insert(result.shard).second) {
    PrintNote(absl::StrCat(
        "whale: warning: shard ", result.shard,
        " does not reply; still trying: ", result.stalled.message()));
  }
}

bool WatchStopsAfter(absl::Duration wait) {
  absl::SleepFor(wait);
  return watch_must_stop;
}

absl::Status FollowChanges(const WatchFlags& flags, PositionFile* file,
                           Client* client) {
  const std::string prefix = gateway::StoredKey(flags.database, flags.prefix);
  const bool resumes = !file->position().empty();
  Watch watch(client, {.prefix = prefix,
                       .with_reserved = flags.database != 0,
                       .position = file->position(),
                       .with_expiry = flags.with_expiry,
                       .keys_only = flags.keys_only});

  WHALE_ASSIGN_OR_RETURN(
      const bool has_begun,
      Outlast([&] { return watch.Start(); }, WatchStopsAfter));
  if (!has_begun) return absl::OkStatus();
  WHALE_RETURN_IF_ERROR(StorePosition(watch, file));
  if (!flags.quiet && flags.with_expiry) {
    PrintNote("watch: listing the present keys, and following changes");
  } else if (!flags.quiet) {
    PrintNote(resumes ? "watch: following changes from the stored position on"
                      : "watch: following changes from now on");
  }
  std::set<uint32_t> stalled;
  while (!watch_must_stop) {
    WHALE_ASSIGN_OR_RETURN(const WatchResult result, watch.Next(kWatchSlice));
    ShowStalls(result, &stalled);
    ShowChanges(flags, prefix.size() - flags.prefix.size(), watch, result);
    // Program says what is wrong with standard output. The position must not
    // pass changes that have not arrived.
    if (!FlushOutput().ok()) return absl::OkStatus();
    if (!result.changes.empty() || file->is_old()) {
      WHALE_RETURN_IF_ERROR(StorePosition(watch, file));
    }
  }
  // Else the next run would repeat what a live reader is about to take.
  for (int i = 0; i < 30 && UnreadOutputBytes() > 0; ++i) {
    absl::SleepFor(absl::Milliseconds(10));
  }
  return StorePosition(watch, file);
}

int RunWatch(const WatchFlags& flags) {
  if (flags.with_expiry && !flags.position_file.empty()) {
    return PrintError(absl::InvalidArgumentError(
        "--with-expiry begins with the present keys, and cannot continue at a "
        "position; leave out --position-file"));
  }
  if (flags.with_expiry && flags.keys_only) {
    return PrintError(
        absl::InvalidArgumentError("--with-expiry gets the value of each key; "
                                   "leave out one of it and --keys-only"));
  }
  StopWatchOnSignal();
  absl::StatusOr<PositionFile> file = PositionFile::Open(flags.position_file);
  if (!file.ok()) return PrintError(file.status());
  absl::StatusOr<std::unique_ptr<Client>> client;
  const absl::StatusOr<bool> is_connected = Outlast(
      [&] {
        client = ConnectTo(flags.cluster);
        return client.status();
      },
      WatchStopsAfter);
  if (!is_connected.ok()) return PrintError(is_connected.status());
  if (!*is_connected) return kExitOk;
  const absl::Status status = FollowChanges(flags, &*file, client->get());
  return status.ok() ? kExitOk : PrintError(file->WithAdvice(status));
}

}  // namespace

void RegisterWatch(Program& program) {
  Command& command = program.Add(
      "watch", "Prints changes of keys as they come",
      "One line for each change from now on, until interrupted: put TAB key "
      "TAB "
      "value, or delete TAB key.\nA last field \\@MS is the remaining TTL. "
      "Control characters are escaped; --json has the exact\nbytes. Each "
      "change "
      "comes once, also across failovers, and those of one key come in order. "
      "A "
      "new\nTTL is a put.\n\n"
      "With --with-expiry, the present keys come first, as puts, and then the "
      "line \"synced\".\nA key whose TTL ends is expire TAB key; in JSON, a "
      "delete with \"expired\":true.\n\n"
      "With --keys-only, a put or delete has the key's version in place of a "
      "value.\n\n"
      "It ends with an error if it falls so far behind that the log was "
      "cleaned, or if the\ncluster is put back to an earlier state or "
      "replaced.");
  auto flags = std::make_shared<WatchFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  command.options.AddString("prefix", &flags->prefix,
                            "only keys that begin with this");
  command.options.AddCount(
      "database", &flags->database,
      "database of the gateway; 0 has the keys of the SDKs", 0,
      gateway::kDatabaseCount - 1);
  command.options.AddPath(
      "position-file", &flags->position_file,
      "continue at the position in this file, if it has one, and keep it "
      "current; with --json, each line has its position, too");
  command.options.AddFlag(
      "with-expiry", &flags->with_expiry,
      "mirror the prefix: also print the present keys, and expiries");
  command.options.AddFlag(
      "keys-only", &flags->keys_only,
      "the servers send no values, only each key's version and TTL");
  command.options.AddFlag("quiet", &flags->quiet,
                          "do not say when the watch has begun");
  command.options.AddFlag("json", &flags->json,
                          "print a line of JSON for each change");
  command.run = [flags] { return RunWatch(*flags); };
}

}  // namespace whale::tools
