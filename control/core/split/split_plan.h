// An operator's request to split shards, and where the children go
// (control/core/split/README.md). split_machine.h carries the plan out.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_SPLIT_SPLIT_PLAN_H_
#define WHALE_CONTROL_CORE_SPLIT_SPLIT_PLAN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/state/server_list.h"
#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns the reply for the operator. Repeating a request changes nothing more.
// Errors, after which `state` is as before: kInvalidArgument (the number of
// shards), kFailedPrecondition (cluster version, consent, another split),
// kResourceExhausted (a server has too little free space).
absl::StatusOr<std::string> PlanSplit(const proto::SplitRequest& request,
                                      const ClusterView& cluster,
                                      proto::StoredState* state);

// Ends the split, as far as it can be undone. Returns the reply.
std::string CancelSplit(proto::StoredState* state);

// Returns the servers for the child of the next split, the primary first: in as
// many zones as possible, and there the emptiest that are reachable and have
// space. Errors, with the cure: kResourceExhausted, kUnavailable.
absl::StatusOr<ServerList> PlaceChild(const ClusterView& cluster);

// Returns the counts and the placement of replicas once there are `shards`
// shards, if all servers but `dead` have space. The new shards have no history.
proto::StoredState StateAfterSplits(const proto::StoredState& state,
                                    uint32_t shards,
                                    const std::vector<uint32_t>& dead);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_SPLIT_SPLIT_PLAN_H_
