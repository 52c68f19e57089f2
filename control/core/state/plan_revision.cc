#include "control/core/state/plan_revision.h"

#include <algorithm>

#include "common/check.h"
#include "control/core/state/shard_plan.h"
#include "proto/refusal.h"

namespace whale::control {
namespace {

// A store that is rebuilt, or restored from an old copy, has forgotten which
// revisions controllers have seen. But its leader has a term that is new.
constexpr uint64_t kRevisionsPerTerm = 1'000'000;

void NotePlacedBefore(const proto::StoredShard& before,
                      proto::StoredShard* next) {
  if (std::ranges::equal(before.placed(), next->placed())) return;
  if (next->placed_before().empty()) {
    *next->mutable_placed_before() = before.placed();
  }
  // A change of the number of replicas has its own way back.
  if (next->placed_before_size() != next->placed_size() ||
      std::ranges::is_permutation(next->placed_before(), next->placed()) ||
      !AwaitsPlaced(*next)) {
    next->clear_placed_before();
  }
}

}  // namespace

uint64_t PlanRevisionOf(const proto::StoredState& state) {
  return std::max<uint64_t>(state.plan_revision(), 1);
}

void RaisePlanRevision(proto::StoredState* state) {
  state->set_plan_revision(std::max(PlanRevisionOf(*state),
                                    state->leader_term() * kRevisionsPerTerm) +
                           1);
}

void NotePlanChange(const proto::StoredState& before,
                    proto::StoredState* plan) {
  if (plan->SerializeAsString() == before.SerializeAsString()) return;
  RaisePlanRevision(plan);
  for (int s = 0; s < std::min(before.shards_size(), plan->shards_size());
       ++s) {
    NotePlacedBefore(before.shards(s), plan->mutable_shards(s));
  }
}

std::optional<proto::AdminReply> ReplyToRetry(const PlanGuard& guard,
                                              const proto::StoredState& state) {
  WHALE_CHECK(guard.revision != 0);
  const auto accepted = std::ranges::find(state.accepted(), guard.digest,
                                          &proto::AcceptedRequest::digest);
  if (accepted == state.accepted().end()) return std::nullopt;
  proto::AdminReply reply;
  reply.set_message(
      absl::StrCat("this request was accepted before, as revision ",
                   accepted->plan_revision(), " of the plan"));
  reply.set_plan_revision(accepted->plan_revision());
  *reply.mutable_changed_chains() = accepted->changed_chains();
  return reply;
}

absl::Status CheckGuard(const PlanGuard& guard,
                        const proto::StoredState& state) {
  WHALE_CHECK(guard.revision != 0);
  if (guard.revision == PlanRevisionOf(state)) return absl::OkStatus();
  return proto::Refuse(
      proto::REFUSAL_PLAN_CHANGED, "the request is for revision ",
      guard.revision, " of the plan, which has revision ",
      PlanRevisionOf(state), " now: read the status, and decide again");
}

void NoteAccepted(const PlanGuard& guard, proto::AdminReply* reply,
                  proto::StoredState* state) {
  WHALE_CHECK(guard.revision != 0 && !guard.is_dry_run);
  if (PlanRevisionOf(*state) == guard.revision) RaisePlanRevision(state);
  reply->set_plan_revision(PlanRevisionOf(*state));
  proto::AcceptedRequest* const accepted = state->add_accepted();
  accepted->set_digest(guard.digest);
  accepted->set_plan_revision(reply->plan_revision());
  *accepted->mutable_changed_chains() = reply->changed_chains();
  if (state->accepted_size() > kRememberedRequests) {
    state->mutable_accepted()->erase(state->accepted().begin());
  }
}

}  // namespace whale::control
