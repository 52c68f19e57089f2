// Where the replicas of a server go that is drained or removed. No other
// replica moves: a server that `set-replicas --drop` has emptied may be the
// next to go. Only a server that is added has all replicas spread again.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_EVACUATION_H_
#define WHALE_CONTROL_CORE_PLAN_EVACUATION_H_

#include "absl/status/status.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Completes `plan` if it puts servers of `cluster.wanted` into service, or
// takes them out. A server that has not started yet may get a leaving one's
// replicas, and an unreachable one gets none. Errors, after which `plan` is of
// no use: kFailedPrecondition: only unreachable servers could take a replica;
// kUnavailable: a new leader does not know yet which are.
absl::Status CompletePlan(const ClusterView& cluster, proto::StoredState* plan);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_EVACUATION_H_
