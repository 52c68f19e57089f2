// The checks of each new plan against the servers as they are now.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_PLAN_REVIEW_H_
#define WHALE_CONTROL_CORE_PLAN_PLAN_REVIEW_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Errors: kFailedPrecondition: `plan` moves a replica into the zone of another,
// although a running server would keep them apart; kUnavailable: a new leader
// does not know yet whether such a server runs.
absl::Status CheckZones(const ClusterView& cluster,
                        const proto::StoredState& plan);

// Returns the shards in whose fixed chains the moves of `plan` replace servers.
std::vector<uint32_t> ChangedChains(const proto::StoredState& before,
                                    const proto::StoredState& plan);
// The same as lines to append to a reply.
std::string NotesOfChains(const proto::StoredState& before,
                          const proto::StoredState& plan);

// Completes and checks what a request has made of `cluster.wanted`. Returns
// lines to append to the reply, about fixed chains and unreachable servers.
// Errors: as CheckZones, CompletePlan, CheckPlanWithVolumes and CheckPlanFits.
absl::StatusOr<std::string> ReviewPlan(const ClusterView& cluster,
                                       proto::StoredState* plan);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_PLAN_REVIEW_H_
