// Tells the operator of requests that have taken long, and of what they have
// waited for: in the log, in a counter for each stage, and in the status if a
// cause recurs. A cause is a stage together with the server that held it up.
//
// A primary sees which member is late, but not why. So each server also logs
// the stalls of its own thread and disk. No line has a key or a value.
//
// Thread-safety: none. Ownership: options and counters outlive it.
#ifndef WHALE_NODE_BASE_SLOW_REQUESTS_H_
#define WHALE_NODE_BASE_SLOW_REQUESTS_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/ring_queue.h"
#include "fabric/fabric.h"
#include "node/base/counters.h"
#include "node/base/options.h"
#include "node/base/wait.h"
#include "node/base/wait_history.h"

namespace whale::node {

// Begins each line that SlowRequests logs.
inline constexpr std::string_view kSlowLine = "slow ";

class SlowRequests {
 public:
  static constexpr int64_t kSlowNs = 100'000'000;
  // Between two lines about one cause.
  static constexpr int64_t kLinePauseNs = 10'000'000'000;
  // One stall ends many requests at once, so slow requests count as separate
  // incidents only if they are this far apart.
  static constexpr int64_t kIncidentNs = 1'000'000'000;
  // A cause recurs after so many incidents, until it is absent for so long.
  static constexpr int kRecurringIncidents = 3;
  static constexpr int64_t kForgetNs = 60'000'000'000;

  SlowRequests(const ServerOptions* options, Counters* counters)
      : options_(options), counters_(counters) {}

  WaitHistory& HistoryOf(ShardId shard);

  // The value of a write has arrived `took_ns` after its request.
  void OnValueFetched(fabric::ConnectionId connection, uint64_t tag,
                      int64_t took_ns);
  // These two take a request that gets its reply now, after kSlowNs or more.
  [[gnu::cold]] void OnRead(ShardId shard, int64_t since_ns, int64_t now_ns);
  [[gnu::cold]] void OnWrite(ShardId shard, fabric::ConnectionId connection,
                             uint64_t tag, WaitingRequest write,
                             int64_t now_ns);
  // A turn has begun `late_ns` too late, and so many requests had arrived by
  // then. Nothing tells when each of them arrived.
  void OnPause(int64_t late_ns, uint64_t requests, int64_t now_ns);
  void OnSlowSync(int64_t took_ns, int64_t now_ns);

  // For ServerReport.recurring_waits.
  std::vector<std::string> Recurring(int64_t now_ns) const;

 private:
  struct Cause {
    int64_t next_line_ns = INT64_MIN;
    uint64_t unlogged = 0;  // requests since the last line
    int64_t incident_ns = 0;
    int incidents = 0;
    uint64_t requests = 0;  // of these incidents
  };
  struct LateValue {
    fabric::ConnectionId connection;
    uint64_t tag = 0;
    int64_t took_ns = 0;
  };

  Wait OwnThread() const { return {WaitStage::kCpu, options_->id}; }
  void OnRequest(std::string_view kind, ShardId shard, Wait wait,
                 int64_t since_ns, int64_t now_ns);
  // Returns true if the cause gets a line now.
  bool Count(Wait wait, uint64_t requests, int64_t now_ns);
  void LogRequests(Wait wait, std::string text);
  void Log(std::string_view text) const;

  const ServerOptions* const options_;
  Counters* const counters_;
  std::vector<WaitHistory> histories_;  // by shard
  RingQueue<LateValue> late_values_{1};
  std::map<Wait, Cause> causes_;
  int64_t next_pause_line_ns_ = INT64_MIN;
  int64_t next_sync_line_ns_ = INT64_MIN;
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_SLOW_REQUESTS_H_
