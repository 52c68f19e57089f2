// Takes back the moves of replicas that are under way.
//
// A replica comes before another one goes, so the old servers of a moving shard
// are normally still its members. Going back to them copies nothing and drops
// only what the move has added. If one of them is no member any more, the move
// repairs the shard, and it continues, unless the new server has never started.
//
// Thread-safety: a pure function.
#ifndef WHALE_CONTROL_CORE_PLAN_CANCEL_H_
#define WHALE_CONTROL_CORE_PLAN_CANCEL_H_

#include <string>

#include "absl/status/statusor.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// A server that gets a replica back is in service again, and one that has never
// started is removed. Errors, after which `state` is as before:
// kFailedPrecondition: nothing can be taken back.
absl::StatusOr<std::string> PlanCancel(const proto::CancelPlanRequest& request,
                                       proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_CANCEL_H_
