// The one deadline of a command, which covers all its waits and requests.
//
// Several libraries wait exactly as long as the default --timeout, and then
// send the command again. So its error must come a little earlier.
//
// A command's time runs from its arrival. It starts again when the command, or
// an earlier one of its connection, makes progress. So FLUSHALL and a long
// pipeline may take any time, but a pipeline behind a stalled shard gets all
// its errors within one timeout.
//
// To notice arrivals behind a slow command, the gateway reads up to 1 MiB ahead
// on the connection. For commands beyond that, the time counts from the moment
// at which the client last sent any bytes. Once a read has been sent to the
// cluster, its time no longer starts again. The same holds for a write that
// merges the commands of several connections.
//
// A merged write has the earliest of its commands' deadlines. A new write could
// thus time out early because it was merged with an old one. To limit that, a
// write is not merged if the earlier deadline would leave it less than about
// half of its remaining time. If the merged request could not be sent, each
// write waits until its own deadline.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_STATE_DEADLINE_H_
#define WHALE_GATEWAY_STATE_DEADLINE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace whale::gateway {

// The parts of --timeout.
struct Deadline {
  // Waiting commands are checked at this interval.
  int64_t sweep_ns() const { return timeout_ns / 50; }
  // Requests to the store end then. It is the timeout of the store's clients.
  int64_t reply_ns() const { return timeout_ns - timeout_ns / 10; }
  // A write that is sent with less time would often be UNCERTAIN although the
  // cluster is healthy.
  int64_t min_request_ns() const { return 2 * sweep_ns(); }
  // After this, the next sweep would be too late to leave that much.
  int64_t overdue_ns() const {
    return reply_ns() - min_request_ns() - sweep_ns();
  }

  int64_t timeout_ns = 5'000'000'000;
};

// Becomes TRYAGAIN.
inline absl::Status WaitedTooLongFor(const char* what) {
  return absl::UnavailableError(
      absl::StrCat("nothing was written: the command waited for ", what,
                   " until the gateway's --timeout"));
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STATE_DEADLINE_H_
