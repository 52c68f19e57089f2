// Tells a server where a request would travel without a packet of its own.
//
// Thread-safety: as Fabric.
#ifndef WHALE_FABRIC_WAITING_PACKETS_H_
#define WHALE_FABRIC_WAITING_PACKETS_H_

#include "fabric/fabric.h"

namespace whale::fabric {

// A Fabric that gathers the requests of a turn into packets: `tcp`.
class WaitingPackets {
 public:
  virtual ~WaitingPackets() = default;
  // Returns true if a short READ that is posted now would share a packet that
  // waits for the next flush, and would wait for neither a backlog nor a disk.
  virtual bool HasWaitingPacket(ConnectionId connection) const = 0;
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_WAITING_PACKETS_H_
