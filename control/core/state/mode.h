// Whether a cluster, or one of its shards, fails over fast: by peer leases, and
// by evidence of a failure instead of silence for a lease.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_MODE_H_
#define WHALE_CONTROL_CORE_STATE_MODE_H_

#include "common/version.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// By `policy`, which is that of the cluster or of one of its shards.
inline bool FailsOverFast(const proto::StoredState& state,
                          const proto::Policy& policy) {
  return state.cluster_version() >= kVersion13 && !policy.waits_for_lease();
}

inline bool FailsOverFast(const proto::StoredState& state) {
  return FailsOverFast(state, state.policy());
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_MODE_H_
