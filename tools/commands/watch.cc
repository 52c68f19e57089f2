// whale watch: prints changes of keys as they come.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "client/log_part.h"
#include "common/printable.h"
#include "common/status_macros.h"
#include "daemon/signals.h"
#include "gateway/database_keys.h"
#include "tools/commands/operation.h"
#include "tools/options/cluster_flags.h"
#include "tools/output.h"
#include "tools/program.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

// Between two reads of a shard that brought nothing: servers of the previous
// release do not wait.
constexpr absl::Duration kWatchPause = absl::Milliseconds(100);
// A server lets a client have so many requests in flight.
constexpr size_t kMaxWaitingFeeds = 256;
// Each read holds a part of the buffer while it waits. The rest is for records
// that are longer.
constexpr uint64_t kWatchBufferBytes =
    kMaxWaitingFeeds * client::kLogPartBytes + (16 << 20);

struct WatchFlags {
  ClusterFlags cluster;
  std::string prefix;
  int database = 0;
  bool quiet = false;
  bool json = false;
};

std::atomic<bool> watch_must_stop = false;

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
    _exit(kExitOk);
  }).detach();
}

std::string ChangeText(const std::string& key, const Change& change,
                       uint64_t ttl_ms) {
  // Also into a pipe, whose end is often a terminal.
  return Printable(change.value ? "put\t" + FormatRecord(RecordFormat::kTsv,
                                                         key, *change.value,
                                                         ttl_ms, change.typed)
                                : "delete\t" + EscapeField(key) + "\n");
}

std::string ChangeJson(const std::string& key, const Change& change,
                       uint64_t ttl_ms, uint32_t shard) {
  nlohmann::ordered_json json = {{"change", change.value ? "put" : "delete"}};
  json.update(change.value ? nlohmann::ordered_json::parse(FormatRecord(
                                 RecordFormat::kJson, key, *change.value,
                                 ttl_ms, change.typed))
                           : KeyJson(key));
  json["version"] = change.version;
  json["shard"] = shard;
  return json.dump() + "\n";
}

class Watcher {
 public:
  Watcher(const WatchFlags& flags, Client* client)
      : flags_(flags),
        client_(client),
        prefix_(gateway::StoredKey(flags.database, flags.prefix)) {}

  absl::Status Run() {
    WHALE_RETURN_IF_ERROR(FindShards());
    if (!flags_.quiet) PrintNote("watch: following changes from now on");
    while (status_.ok() && !MustStop()) {
      const absl::Time now = absl::Now();
      for (Feed& feed : feeds_) {
        if (feed.read_at <= now) StartRead(&feed);
      }
      if (client_->in_flight() == 0) absl::SleepFor(kWatchPause);
      client_->Poll(kWatchPause);
    }
    return status_;
  }

 private:
  struct Feed {
    ChangesOptions next;
    bool is_unreachable = false;
    absl::Time read_at = absl::InfinitePast();  // infinite: one is in flight
  };

  // Program says what is wrong with standard output.
  static bool MustStop() { return !FlushOutput().ok() || watch_must_stop; }

  absl::Status FindShards() {
    const uint32_t shards = client_->cluster().shards;
    const absl::Duration wait =
        absl::Seconds(shards <= kMaxWaitingFeeds ? 1 : 0);
    for (uint32_t shard = 0; shard < shards; ++shard) {
      const auto now = client_->ReadChanges({.shard = shard});
      WHALE_RETURN_IF_ERROR(now.status());
      feeds_.push_back({.next = {.shard = shard,
                                 .from = now->next,
                                 .with_reserved = flags_.database != 0,
                                 .wait = wait,
                                 .follows_splits = true}});
    }
    return absl::OkStatus();
  }

  void StartRead(Feed* feed) {
    feed->read_at = absl::InfiniteFuture();
    client_->ReadChangesAsync(
        feed->next, [this, feed, again = absl::Now() + kWatchPause](
                        const absl::StatusOr<ChangesResult>& read) {
          feed->read_at = again;
          if (read.ok()) {
            Take(*read, feed);
          } else {
            status_.Update(OnFailure(feed, read.status()));
          }
        });
  }

  void Take(const ChangesResult& read, Feed* feed) {
    if (feed->is_unreachable) {
      PrintNote(absl::StrCat("watch: shard ", feed->next.shard,
                             " replies again; no change was missed"));
      feed->is_unreachable = false;
    }
    for (const Change& change : read.changes) Show(change, feed->next.shard);
    if (read.next != feed->next.from) feed->read_at = absl::InfinitePast();
    feed->next.from = read.next;
    const auto is_child = [&read](const Feed& other) {
      return other.next.shard == read.child;
    };
    if (read.child == 0 || std::ranges::any_of(feeds_, is_child)) return;
    feeds_.push_back({.next = feed->next});
    feeds_.back().next.shard = read.child;
    feeds_.back().next.from = read.child_from;
    if (feeds_.size() <= kMaxWaitingFeeds) return;
    for (Feed& each : feeds_) each.next.wait = absl::ZeroDuration();
  }

  // Returns OK if a later read may succeed.
  static absl::Status OnFailure(Feed* feed, const absl::Status& status) {
    if (absl::IsOutOfRange(status)) {
      return absl::OutOfRangeError(absl::StrCat(
          "the watch fell behind the log of shard ", feed->next.shard,
          ", and has missed changes: the log was cleaned, or a value was lost. "
          "Start it again, and read the present state with whale dump"));
    }
    if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status)) {
      return status;
    }
    if (!feed->is_unreachable) {
      PrintNote(
          absl::StrCat("whale: warning: shard ", feed->next.shard,
                       " does not reply; still trying: ", status.message()));
    }
    feed->is_unreachable = true;
    return absl::OkStatus();
  }

  void Show(const Change& change, uint32_t shard) const {
    if (!change.key.starts_with(prefix_)) return;
    const std::string key =
        change.key.substr(prefix_.size() - flags_.prefix.size());
    const uint64_t ttl_ms =
        change.expires == absl::InfiniteFuture()
            ? 0
            : std::max<int64_t>(
                  absl::ToInt64Milliseconds(change.expires - absl::Now()), 1);
    Print(flags_.json ? ChangeJson(key, change, ttl_ms, shard)
                      : ChangeText(key, change, ttl_ms));
  }

  const WatchFlags& flags_;
  Client* const client_;
  const std::string prefix_;  // of the stored keys
  std::deque<Feed> feeds_;    // reads in flight point to them
  absl::Status status_;       // the first failure that ends the watch
};

int RunWatch(const WatchFlags& flags) {
  StopWatchOnSignal();
  const auto client = ConnectTo(flags.cluster, kWatchBufferBytes);
  if (!client.ok()) return PrintError(client.status());
  const absl::Status status = Watcher(flags, client->get()).Run();
  return status.ok() ? kExitOk : PrintError(status);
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
      "new\nTTL is a put; expiry is not a change.\n\n"
      "It ends with an error if it falls so far behind that the log was "
      "cleaned.");
  auto flags = std::make_shared<WatchFlags>();
  AddClusterFlags(&command.options, &flags->cluster);
  command.options.AddString("prefix", &flags->prefix,
                            "only keys that begin with this");
  command.options.AddCount(
      "database", &flags->database,
      "database of the gateway; 0 has the keys of the SDKs", 0,
      gateway::kDatabaseCount - 1);
  command.options.AddFlag("quiet", &flags->quiet,
                          "do not say when the watch has begun");
  command.options.AddFlag("json", &flags->json,
                          "print a line of JSON for each change");
  command.run = [flags] { return RunWatch(*flags); };
}

}  // namespace whale::tools
