// What the requests at one replica have waited for in the last seconds.
//
// All requests in one stage of a shard wait for the same thing. So the shard is
// sampled, and a request keeps only the time of its arrival. Only a slow
// request, or one that `whale top` shows, looks its stages up here.
//
// Thread-safety: none.
#ifndef WHALE_NODE_BASE_WAIT_HISTORY_H_
#define WHALE_NODE_BASE_WAIT_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/ids.h"
#include "common/ring_queue.h"
#include "node/base/wait.h"

namespace whale::node {

struct WaitingRequest {
  int64_t since_ns = 0;
  // The LSN that must commit: of a write, or of the time record that a read
  // waits for. kMaxLsn while a write has none.
  std::optional<Lsn> position = {};
  int64_t value_ns = 0;  // so much of its time went into fetching its value
};

class WaitHistory {
 public:
  // Equal samples in a row count as one, so a stall of any length fits.
  static constexpr size_t kMaxSpans = 256;

  // REQUIRES: `from_ns` is not before the end of the last span.
  void Add(int64_t from_ns, int64_t until_ns, ShardWaits waits);
  // Returns no wait if no sample falls into the request's time.
  Wait Longest(const WaitingRequest& request) const;

 private:
  struct Span {
    int64_t from_ns = 0;
    int64_t until_ns = 0;
    ShardWaits waits;
  };

  RingQueue<Span> spans_{1};  // oldest first
};

// Returns the one of `waits` that applies to a request at this position.
Wait WaitAt(const ShardWaits& waits, std::optional<Lsn> position);

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_WAIT_HISTORY_H_
