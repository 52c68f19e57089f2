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
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/ring_queue.h"
#include "fabric/fabric.h"
#include "node/base/counters.h"
#include "node/base/options.h"
#include "node/base/wait_history.h"

namespace whale::node {

// Begins each line that SlowRequests logs.
inline constexpr std::string_view kSlowLine = "slow ";

class SlowRequests {
 public:
  static constexpr int64_t kSlowNs = 100'000'000;
  using RequestId = std::pair<fabric::ConnectionId, uint64_t>;  // with its tag

  SlowRequests(const ServerOptions* options, Counters* counters)
      : options_(options), counters_(counters) {}

  WaitHistory& HistoryOf(ShardId shard) { return histories_[shard]; }

  // The value of a write has arrived `took_ns` after its request.
  void OnValueFetched(RequestId write, int64_t took_ns);
  // The request gets its reply now, after kSlowNs or more. A read passes no
  // `write`.
  [[gnu::cold]] void OnReply(ShardId shard, WaitingRequest request,
                             std::optional<RequestId> write, int64_t now_ns);
  // A read has waited for the thread, in a queue that each turn serves only in
  // part, or for its own value. The shard's samples show neither wait.
  void OnReadWaited(ShardId shard, WaitStage stage, int64_t since_ns,
                    int64_t now_ns) {
    if (now_ns - since_ns >= kSlowNs) [[unlikely]] {
      Report(shard, "read", {stage}, since_ns, now_ns);
    }
  }
  // A turn has begun `late_ns` too late, and so many requests had arrived by
  // then. Nothing tells when each of them arrived.
  void OnPause(int64_t late_ns, uint64_t requests, int64_t now_ns);
  void OnSlowSync(int64_t took_ns, int64_t now_ns);

  // For ServerReport.recurring_waits.
  std::vector<std::string> Recurring(int64_t now_ns) const;

 private:
  struct Cause {
    int64_t next_line_ns = INT64_MIN;
    int64_t incident_ns = 0;  // of the newest one
    int incidents = 0;
    uint64_t requests = 0;  // of these incidents
  };

  [[gnu::cold]] void Report(ShardId shard, const char* kind, Wait wait,
                            int64_t since_ns, int64_t now_ns);
  // Returns true if the cause gets a line now.
  bool Count(Wait wait, uint64_t requests, int64_t now_ns);

  const ServerOptions* const options_;
  Counters* const counters_;
  std::map<ShardId, WaitHistory> histories_;
  RingQueue<std::pair<RequestId, int64_t>> late_values_{1};  // with their times
  std::map<Wait, Cause> causes_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_SLOW_REQUESTS_H_
