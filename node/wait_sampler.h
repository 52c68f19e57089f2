// Samples what the requests at each replica wait for, and notices when this
// server's own thread has not run (node/base/slow_requests.h).
//
// A replica's state changes only in turns. So a sample at the start of a turn
// also holds for the sleep before it, and the server never wakes up for one.
//
// Thread-safety: none. Ownership: all that it is given outlives it.
#ifndef WHALE_NODE_WAIT_SAMPLER_H_
#define WHALE_NODE_WAIT_SAMPLER_H_

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "fabric/fabric.h"
#include "node/base/runtime.h"
#include "node/clients/client_port.h"
#include "node/shard/replica.h"

namespace whale::node {

class WaitSampler {
 public:
  WaitSampler(Runtime* runtime, const ClientPort* clients,
              const std::vector<std::unique_ptr<Replica>>* replicas)
      : runtime_(runtime), clients_(clients), replicas_(replicas) {}

  // After this turn, the server may sleep until then.
  void OnSleep(int64_t until_ns) {
    wakes_at_ns_ = until_ns;
    sleeps_after_turn_ = runtime_->counters.turns;
  }

  bool IsDue(int64_t now_ns) const { return now_ns >= due_ns_; }
  // Call it before a turn changes anything, even Runtime::now_ns. `polled` has
  // the events of the last turn, and `has_more` says that its poll was full.
  [[gnu::noinline]] void Sample(int64_t now_ns,
                                std::span<const fabric::Event> polled,
                                bool has_more);

 private:
  void CountBacklog(int64_t now_ns, std::span<const fabric::Event> polled,
                    bool has_more);

  Runtime* const runtime_;
  const ClientPort* const clients_;
  const std::vector<std::unique_ptr<Replica>>* const replicas_;
  int64_t due_ns_ = 0;
  int64_t sampled_ns_ = 0;
  int64_t wakes_at_ns_ = 0;
  uint64_t sleeps_after_turn_ = 0;
  // While the server takes the requests that have arrived during a pause:
  int64_t pause_ns_ = 0;  // its length; 0 at other times
  int64_t pause_ended_ns_ = 0;
  uint64_t backlog_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_WAIT_SAMPLER_H_
