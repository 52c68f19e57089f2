// Settings and counters of the whole gateway.
//
// Thread-safety: settings do not change once clients are served. Counters may
// be read and changed from any thread.
#ifndef WHALE_GATEWAY_STATE_FACTS_H_
#define WHALE_GATEWAY_STATE_FACTS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "gateway/state/deadline.h"
#include "gateway/state/eviction_facts.h"
#include "gateway/state/readiness.h"
#include "gateway/state/script_cache.h"
#include "gateway/state/sentinel.h"
#include "gateway/state/slow_log.h"
#include "gateway/state/stats.h"

namespace whale::gateway {

enum class Severity : uint8_t { kDebug, kInfo, kWarning };
// Is called from any thread.
using Logger = std::function<void(Severity severity, std::string_view event,
                                  const std::string& text)>;

struct Facts {
  explicit Facts(size_t threads = 1) : stats(threads) {}

  ErrorCounts Errors() const {
    ErrorCounts sum;
    for (const Stats& of_thread : stats) of_thread.AddErrorsTo(&sum);
    return sum;
  }

  // A command uses several groups of keys, and is not atomic. Returns false if
  // it must be refused.
  bool AdmitCrossGroup(std::string_view command) {
    if (cross_group_commands.fetch_add(1, std::memory_order_relaxed) == 0) {
      log(Severity::kWarning, "a client uses keys of several groups at once",
          std::string(command) +
              (refuses_cross_group ? " was refused" : " is not atomic") +
              "; INFO counts further ones as cross_group_commands");
    }
    return !refuses_cross_group;
  }

  std::string version;
  // What is atomic. Empty if the gateway cannot see the cluster without AUTH.
  std::string groups;
  uint16_t port = 0;
  uint32_t max_clients = 0;
  absl::Time started;
  bool may_flush = false;  // clients may delete all keys at once
  // A client's further commands wait while it has this many unread bytes.
  size_t max_reply_bytes = 1 << 20;
  bool refuses_cross_group = true;
  bool orders_by_group = false;  // see session/lines.h
  uint32_t bulk_multi = 0;       // see session/replay.h
  bool merges_writes = true;     // that wait for the same key
  bool shares_scripts = false;
  bool has_plain_tryagain = false;  // never TRYAGAIN_ALONE
  // CPU time of a script, and of a draft on a worker's own thread.
  absl::Duration script_timeout = absl::Seconds(1);
  absl::Duration quick_time = absl::Milliseconds(2);
  Deadline deadline;
  // A step gives up when others have changed its keys for so long.
  absl::Duration max_losing_time = absl::Seconds(5);
  // TTLs are told by this machine's clock if the cluster's is so little behind.
  absl::Duration max_clock_lag = absl::Milliseconds(10);
  int64_t slow_ns = INT64_MAX;  // commands that take so long enter `slow_log`
  Logger log = [](Severity, std::string_view, const std::string&) {};

  std::atomic<uint64_t> clients = 0;
  std::atomic<uint64_t> connections = 0;
  std::atomic<uint64_t> refused_connections = 0;
  std::atomic<uint64_t> commands = 0;
  std::atomic<uint64_t> cross_group_commands = 0;  // also refused ones
  std::atomic<uint64_t> refused_scripts = 0;       // that Redis would have run
  std::atomic<uint64_t> cut_off = 0;  // connections; see WorkerOptions
  // Unix time until which INFO does not wait for the cluster's key count.
  std::atomic<int64_t> count_pauses_until_s = 0;
  std::atomic<int64_t> share_warning_pauses_until_s = 0;
  // By a hash of the script, so that one script rarely hides another.
  std::array<std::atomic<int64_t>, 16> script_warnings_pause_until_s = {};
  std::vector<Stats> stats;  // one for each thread
  ScriptCache scripts;
  SlowLog slow_log;
  Readiness readiness;
  Sentinel sentinel;
  EvictionFacts eviction;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_FACTS_H_
