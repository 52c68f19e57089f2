// Lets acknowledgements share packets with requests in the other direction.
//
// Two servers that both lead shards have a delivery connection each way.
// Rights, order and fencing stay with each connection, and neither depends on
// the other for more than a few milliseconds.
//
// Thread-safety: as Fabric.
#ifndef WHALE_FABRIC_OPPOSITES_H_
#define WHALE_FABRIC_OPPOSITES_H_

#include <cstdint>

#include "fabric/fabric.h"

namespace whale::fabric {

// A Fabric whose acknowledgements cost system calls: `tcp`.
class Opposites {
 public:
  virtual ~Opposites() = default;
  // `name` is the same at both ends. The process that connects never repeats
  // one. 0: none.
  virtual void Name(ConnectionId connection, uint64_t name) = 0;
  // The peer posts on `in`, and this end on `out`. Acknowledgements may then
  // wait for the next FlushMessages, Poll or Wait. Does nothing unless both are
  // open, trusted and named.
  // REQUIRES: both lead to one process.
  virtual void Pair(ConnectionId in, ConnectionId out) = 0;
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_OPPOSITES_H_
