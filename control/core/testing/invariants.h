// What holds after each event of the coordinator.
//
// Only the simulator and FakeCluster check it: a coordinator that aborts would
// do more harm in production than most of these mistakes.
#ifndef WHALE_CONTROL_CORE_TESTING_INVARIANTS_H_
#define WHALE_CONTROL_CORE_TESTING_INVARIANTS_H_

#include <cstdint>

#include "control/core/coordinator_core.h"
#include "control/core/view/shard_state.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Aborts, and names the invariant, if a shard's machine contradicts its stored
// configuration or itself.
void CheckShardInvariants(const proto::StoredShard& stored,
                          const ShardState& state);

// Checks all shards, and that the next coordinator would load the state that
// `effects` writes. `effects`: what `core` has just returned for one event.
void CheckInvariants(const CoordinatorCore& core, const Effects& effects,
                     int64_t now_ns);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_TESTING_INVARIANTS_H_
