// When the number of replicas must not change. The rules about pools keep a
// later recovery of the store safe (docs/spec/recovery_replicas.pml).
//
// Thread-safety: pure functions. Errors: kFailedPrecondition, with the fix;
// kUnavailable: the cause usually passes in a moment, so clients ask again.
#ifndef WHALE_CONTROL_CORE_PLAN_REPLICA_REFUSALS_H_
#define WHALE_CONTROL_CORE_PLAN_REPLICA_REFUSALS_H_

#include <cstdint>

#include "absl/status/status.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Before servers are chosen.
absl::Status CheckMayResize(const ClusterView& cluster, uint32_t replicas);

// `plan` is `cluster.wanted` with the new number and places.
absl::Status CheckResized(const ClusterView& cluster,
                          const proto::StoredState& plan);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_REPLICA_REFUSALS_H_
