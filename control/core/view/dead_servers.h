// The servers that a plan must not count on.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_VIEW_DEAD_SERVERS_H_
#define WHALE_CONTROL_CORE_VIEW_DEAD_SERVERS_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "control/core/state/shard_plan.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

// Returns the servers in service that have run, and are unreachable. For a new
// leader, these include the ones that are about to register.
inline std::vector<uint32_t> DeadServers(const ClusterView& cluster) {
  std::vector<uint32_t> dead;
  for (const proto::StoredServer& server : cluster.wanted.servers()) {
    if (server.plan() == proto::SERVER_IN_SERVICE && HasEverCome(server) &&
        !cluster.IsPresent(server.server_id())) {
      dead.push_back(server.server_id());
    }
  }
  return dead;
}

// Also those that were added and have not started yet, and those out of
// service.
inline std::vector<uint32_t> AbsentServers(const ClusterView& cluster) {
  std::vector<uint32_t> absent;
  for (const proto::StoredServer& server : cluster.wanted.servers()) {
    if (!cluster.IsPresent(server.server_id()))
      absent.push_back(server.server_id());
  }
  return absent;
}

// Fails while a new leader cannot tell yet whether all of `dead` are.
inline absl::Status CheckNoneMayRegister(const ClusterView& cluster,
                                         const std::vector<uint32_t>& dead) {
  const bool is_new = cluster.now_ns - cluster.leases.leading_since_ns() <
                      cluster.options.register_grace_ns;
  for (const uint32_t id : dead) {
    if (is_new && cluster.registry.Find(id) == nullptr) {
      return absl::UnavailableError("the servers are still registering");
    }
  }
  return absl::OkStatus();
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_DEAD_SERVERS_H_
