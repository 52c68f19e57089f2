// How much data a cluster can hold, now or under a plan that an operator
// considers.
//
// A shard must fit into its slots in each of its pools, so the cluster is full
// when its first replica is. The prediction follows the servers' rules: they
// divide a pool by logstore::ShareSlots, a replica keeps the slots that its
// data needs, and puts are refused before the slots are quite full.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_CAPACITY_H_
#define WHALE_CONTROL_CORE_CAPACITY_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "control/core/registry.h"
#include "proto/control.pb.h"

namespace whale::control {

// As in replica/cleaner.h, in 1/1000 of a replica's capacity: puts are refused
// from the first on, and a replica gives slots away below the second.
inline constexpr uint64_t kFullForPuts = 920;
inline constexpr uint64_t kFullToSpare = 850;

struct PlannedReplica {
  uint32_t server = 0;
  uint32_t shard = 0;
  double part = 0;  // of all hashes, that the shard keeps
  uint64_t live_bytes = 0;
  uint32_t slots = 0;
  uint64_t capacity_bytes = 0;  // of these slots
  bool is_new = false;          // the server must copy it
  bool is_assumed = false;      // the server has not reported its pool

  // Returns what the whole cluster takes until this replica refuses puts.
  uint64_t ClusterFreeBytes() const;
};

// Returns the replicas of `plan` once they are filled with the data of `now`,
// by server. `plan` is `now` with other places, or after splits. Empty: no
// server has reported its pool.
std::vector<PlannedReplica> PredictReplicas(const proto::StoredState& now,
                                            const proto::StoredState& plan,
                                            const Registry& registry);

// Sums PredictReplicas up. Returns nothing if that is empty.
std::optional<proto::Capacity> PredictCapacity(const proto::StoredState& now,
                                               const proto::StoredState& plan,
                                               const Registry& registry);

// Errors: kFailedPrecondition: `plan` drains or removes a server, and the
// others have no space for its replicas; or it sends a replica to a pool that
// cannot hold one more. A server that is gone can always be removed.
absl::Status CheckPlanFits(const proto::StoredState& now,
                           const proto::StoredState& plan,
                           const Registry& registry);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_CAPACITY_H_
