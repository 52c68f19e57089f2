// Servers in maintenance, which keep their replicas and give up their
// primaries.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_MAINTENANCE_H_
#define WHALE_CONTROL_CORE_STATE_MAINTENANCE_H_

#include <algorithm>
#include <cstdint>

#include "control/core/state/server_list.h"
#include "proto/stored.pb.h"

namespace whale::control {

inline bool IsInMaintenance(const proto::StoredState& state, uint32_t id) {
  return std::ranges::any_of(state.servers(), [id](const auto& server) {
    return server.in_maintenance() && server.server_id() == id;
  });
}

// Returns false if the plan keeps the shard's primary away from this server.
inline bool MayLead(const proto::StoredState& state,
                    const proto::StoredShard& shard, uint32_t server) {
  return Contains(shard.placed(), server) && !IsInMaintenance(state, server);
}

// If the first of `members` is in maintenance, returns the next one that may
// lead. Otherwise, or if there is none, it returns 0.
template <typename List>
uint32_t ReliefFor(const proto::StoredState& state,
                   const proto::StoredShard& shard, const List& members) {
  if (members.empty() || !IsInMaintenance(state, members[0])) return 0;
  for (const uint32_t member : members) {
    if (MayLead(state, shard, member)) return member;
  }
  return 0;
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_MAINTENANCE_H_
