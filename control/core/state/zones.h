// The zones of a cluster's servers. Machines in one zone may fail together, so
// the replicas of a shard are kept in different zones.
//
// Thread-safety: plain values.
#ifndef WHALE_CONTROL_CORE_STATE_ZONES_H_
#define WHALE_CONTROL_CORE_STATE_ZONES_H_

#include <array>
#include <cstdint>

#include "control/core/state/options.h"
#include "control/core/state/server_list.h"
#include "proto/stored.pb.h"

namespace whale::control {

// The longest name of a zone.
inline constexpr size_t kMaxZoneBytes = 64;

class Zones {
 public:
  explicit Zones(const proto::StoredState& state);

  // Returns true if both servers are in one zone. A server whose zone is not
  // known yet has a zone of its own.
  bool Same(uint32_t a, uint32_t b) const { return Of(a) == Of(b); }
  // Returns how many of `servers` are in the zone of `server`, `except` and
  // `server` itself not counted.
  int Neighbours(uint32_t server, const ServerList& servers,
                 uint32_t except = 0) const;

 private:
  // The first server of the zone.
  uint32_t Of(uint32_t server) const {
    return server < zones_.size() ? zones_[server] : server;
  }

  std::array<uint32_t, kMaxServers + 1> zones_;  // by server
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_ZONES_H_
