// Changes where an open tcp fabric listens. Its port and its connections stay.
//
// Thread-safety: as Fabric.
#ifndef WHALE_FABRIC_TCP_LISTENING_H_
#define WHALE_FABRIC_TCP_LISTENING_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace whale::fabric {

// REQUIRES: the fabric was opened with an address to listen on.
class Listening {
 public:
  virtual ~Listening() = default;
  // Listens at these IPs, and at no others. After an error, nothing has
  // changed. Errors: as CreateTcpFabric.
  virtual absl::Status ListenAt(const std::vector<std::string>& ips) = 0;
  // Replaces the host in Fabric::address.
  virtual void Advertise(const std::string& host) = 0;
};

}  // namespace whale::fabric

#endif  // WHALE_FABRIC_TCP_LISTENING_H_
