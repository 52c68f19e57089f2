// Finds the servers that an operator may stop without stopping a shard.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_STOPPABLE_SERVERS_H_
#define WHALE_CONTROL_CORE_STATUS_STOPPABLE_SERVERS_H_

#include <cstdint>
#include <set>

#include "proto/control.pb.h"

namespace whale::control {

// Returns the running servers whose shards can spare them now, one at a time.
// The workers of a host stop together, so it has all of them or none.
std::set<uint32_t> StoppableServers(const proto::ClusterStatus& status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_STOPPABLE_SERVERS_H_
