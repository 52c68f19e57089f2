// The policy that a shard is to have, and how much of it can be in force.
//
// Servers acknowledge a write once all members have it, however few these are.
// So no configuration gets a `min_replicas` above the number of its members,
// and the request stays in `next_policy` until there are enough.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_NEXT_POLICY_H_
#define WHALE_CONTROL_CORE_STATE_NEXT_POLICY_H_

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Compares the fields that are part of a configuration.
bool SamePolicy(const proto::Policy& a, const proto::Policy& b);

// As it was last asked for.
const proto::Policy& PlannedPolicy(const proto::StoredShard& shard);
void SetPlannedPolicy(const proto::Policy& policy, proto::StoredShard* shard);

// Call it for each new configuration. REQUIRES: the shard has members.
void CapMinReplicas(proto::StoredShard* shard);

// Returns true if writes have fewer copies than the planned policy asks for.
bool HasTooFewMembers(const proto::StoredShard& shard);

// Returns true if a change with the same members would bring another policy.
bool PolicyNeedsChange(const proto::StoredShard& shard);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_NEXT_POLICY_H_
