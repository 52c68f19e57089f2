// `whale admin set-replicas`: another number of replicas for all shards.
//
// As the requests of plans.h, it changes only the plan, and can be repeated or
// reversed. Growth also raises the settings of a policy that are defaults.
// Shrinking never changes a policy.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_REPLICAS_H_
#define WHALE_CONTROL_CORE_PLAN_REPLICAS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns the reply, which says what the cluster will survive. `state` is a
// copy of `cluster.wanted`. Errors, after which it is as before:
// kInvalidArgument; kNotFound: a server to drop; others as in
// replica_refusals.h.
absl::StatusOr<std::string> PlanReplicas(
    const proto::SetReplicasRequest& request, const ClusterView& cluster,
    proto::StoredState* state);

// Returns true if each shard is placed on so many servers, and is to be.
bool IsPlannedWith(const proto::StoredState& state, uint32_t replicas);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_REPLICAS_H_
