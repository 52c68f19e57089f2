// How many system calls carry the requests that servers post to each other.
//
// Thread-safety: as Fabric.
#ifndef WHALE_FABRIC_TCP_TRAFFIC_H_
#define WHALE_FABRIC_TCP_TRAFFIC_H_

#include <cstdint>

namespace whale::fabric {

// Since the fabric was opened.
struct Traffic {
  uint64_t batches = 0;  // that Fabric::Post took
  uint64_t sends = 0;    // system calls that sent them
  uint64_t looks = 0;    // system calls that asked which sockets are ready
};

// A Fabric that counts its traffic. Only `tcp` does: the others need no system
// call to send.
class TrafficCounter {
 public:
  virtual ~TrafficCounter() = default;
  virtual Traffic traffic() const = 0;
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_TCP_TRAFFIC_H_
