// Sends acknowledgements in packets of the opposite connection (Opposites).
//
// A rider may be lost: its carrier stalls or ends, or the peer has not paired
// the two yet. So the connection soon repeats it, unless it has sent a later
// answer anyway. A healthy connection thus never looks stalled.
//
// Thread-safety: none. Ownership: all that it is given outlives it.
#ifndef WHALE_FABRIC_TCP_RIDERS_H_
#define WHALE_FABRIC_TCP_RIDERS_H_

#include <cstdint>
#include <vector>

#include "fabric/fabric.h"
#include "fabric/tcp/connection.h"
#include "fabric/tcp/connections.h"
#include "fabric/tcp/sender.h"

namespace whale::fabric::tcp {

// Returns true if `c`, which may be null, has requests that wait for the next
// flush, and few bytes in flight.
bool CanCarry(const Connection* c);

class Riders {
 public:
  Riders(Connections* connections, Sender* sender)
      : connections_(connections), sender_(sender) {}

  void Pair(ConnectionId in, ConnectionId out);
  // The answers of `c` wait for the next Dispatch.
  void Defer(const Connection& c) { deferred_.push_back(c.id); }
  // Call it before the sender flushes.
  void Dispatch() {
    if (!deferred_.empty()) DispatchDeferred();
    if (!unrepeated_.empty()) RepeatDue();
  }
  // The latest time for the next Dispatch, if nothing is deferred.
  int64_t due_ns() const { return due_ns_; }

 private:
  void DispatchDeferred();
  bool TryToRide(Connection& c);
  void RepeatDue();

  Connections* const connections_;
  Sender* const sender_;

  std::vector<ConnectionId> deferred_;
  std::vector<ConnectionId> unrepeated_;  // all with Riding::sent, and others
  int64_t due_ns_ = INT64_MAX;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_RIDERS_H_
