// The revision of the plan, by which several controllers can share a cluster.
//
// The plan is what operators have asked for: servers, placements, fixed chains
// and policies. Its revision is stored in the same write as each change of it.
// So of all requests that require one revision, at most one is ever stored,
// whichever coordinators they reach (docs/spec/plan_guard.pml). The store also
// remembers the last accepted requests, because their replies may have been
// lost.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_PLAN_REVISION_H_
#define WHALE_CONTROL_CORE_STATE_PLAN_REVISION_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// A retry succeeds until so many further requests with a guard were accepted.
inline constexpr int kRememberedRequests = 64;

struct PlanGuard {
  uint64_t revision = 0;  // that the request requires; 0: any
  uint64_t digest = 0;    // tells it from other requests for that revision
  bool is_dry_run = false;
};

// `call`: its name in the service, since some calls share a type of request.
template <typename Request>
PlanGuard GuardOf(const char* call, const Request& request) {
  return {
      .revision = request.if_revision(),
      .digest = HashKey(absl::StrCat(call, "/", request.SerializeAsString()))};
}

// Never 0.
uint64_t PlanRevisionOf(const proto::StoredState& state);
void RaisePlanRevision(proto::StoredState* state);
// Raises the revision of `plan` if it differs from `before`, and records from
// where its replicas move.
void NotePlanChange(const proto::StoredState& before, proto::StoredState* plan);

// These three REQUIRE: guard.revision != 0.
// Returns the reply to a retry; none: the request is not known as accepted.
std::optional<proto::AdminReply> ReplyToRetry(const PlanGuard& guard,
                                              const proto::StoredState& state);
// Errors: kFailedPrecondition.
absl::Status CheckGuard(const PlanGuard& guard,
                        const proto::StoredState& state);
// Uses the guard's revision up, also if the request has changed nothing, and
// sets the new one in `reply`.
void NoteAccepted(const PlanGuard& guard, proto::AdminReply* reply,
                  proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_PLAN_REVISION_H_
