#include "control/core/change/change_reason.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "control/core/change/chain_order.h"
#include "control/core/members/activation.h"
#include "control/core/members/damage.h"
#include "control/core/members/hand_over.h"
#include "control/core/members/links.h"
#include "control/core/members/member_health.h"
#include "control/core/members/membership.h"
#include "control/core/members/successor.h"
#include "control/core/state/next_policy.h"
#include "control/core/state/shard_plan.h"
#include "control/core/view/peer_leases.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

std::optional<std::string> WhyMemberFailed(const ShardView& view,
                                           uint32_t member) {
  const MemberHealth health = HealthOf(view, member);
  if (health.may_exclude) return TextOf(health.cause, member);
  const ServerState* server = view.cluster.registry.Find(member);
  if (server == nullptr) return std::nullopt;
  if (!view.TakesPart(*server)) {
    return absl::StrCat("server ", member, " has restarted");
  }
  const proto::ShardReport* report = view.ReportOf(member);
  const uint64_t epoch = view.stored().epoch();
  if (report == nullptr || report->ended_epoch() <= epoch) return std::nullopt;
  return absl::StrCat("server ", member, " has ended epoch ", epoch);
}

// Members stop after the first write of a change, and serve again only after
// the second. But the keys that a split has taken from the parent wait already.
bool StoreForbidsChange(const ShardView& view) {
  const proto::StoredSplit& split = view.cluster.wanted.split();
  return !view.cluster.store_trouble.empty() &&
         (split.step() != proto::SPLIT_TAKE_OVER ||
          split.child() != view.shard);
}

std::optional<std::string> WhyMembersChange(const ShardView& view) {
  const std::vector<uint32_t> joining = Joining(view);
  if (!joining.empty()) {
    return absl::StrCat("server ", joining.front(), " has caught up");
  }
  const std::vector<uint32_t> stopping = HandingOver(view);
  if (!stopping.empty()) {
    return absl::StrCat("server ", stopping.front(), " is stopping");
  }
  const std::vector<uint32_t> leaving = Leaving(view);
  if (leaving.empty()) return WhyOtherPeerLeases(view);
  return absl::StrCat("server ", leaving.front(),
                      " is being removed from this shard");
}

// Returns why a split needs a new epoch of this shard; none: it does not.
std::optional<std::string> WhySplitChanges(const ShardView& view) {
  const proto::StoredSplit& split = view.cluster.wanted.split();
  if (split.step() == proto::SPLIT_TAKE_OVER && view.shard == split.child()) {
    return "it takes over its keys in a split";
  }
  if (split.step() == proto::SPLIT_GIVE_UP &&
      view.shard ==
          ParentOf(split.child(), CountsOf(view.cluster.wanted).first)) {
    return absl::StrCat("it gives half of its keys to shard ", split.child());
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> WhyChange(const ShardView& view) {
  const ShardState& state = view.state;
  if (view.is_reserved()) return "a change was under way";
  const bool serves = state.activation.may_serve && AllMembersServe(view);
  // A shard that serves must not stop for a change that cannot end.
  const bool must_not_stop =
      serves && (DamageForbidsChange(view) || StoreForbidsChange(view));
  // A hand-over brings the next policy with it.
  if (PolicyNeedsChange(view.stored()) && !must_not_stop &&
      !MirrorsForLeavingPrimary(view) &&
      !(serves && (AwaitsHandOver(view) || !HandingOver(view).empty()))) {
    return "a new policy was set";
  }
  for (const uint32_t member : view.stored().members()) {
    if (auto why = WhyMemberFailed(view, member)) return why;
  }
  CutOff cut_off = CutOffMembers(view);
  if (!cut_off.members.empty()) return std::move(cut_off.why);
  if (state.dead_connection) return state.dead_connection;
  if (!serves || must_not_stop) return std::nullopt;
  if (auto why = WhySplitChanges(view)) return why;
  if (state.damaged_since_ns != 0) return WhyReplaceDamaged(view);
  // A missing replica matters more than a pause of scans.
  if (AwaitsSortedKeys(view) && Joining(view).empty()) return std::nullopt;
  if (auto why = WhyMembersChange(view)) return why;
  if (auto why = WhyReorder(view)) return why;
  if (state.wanted_primary != 0) {
    return absl::StrCat("server ", state.wanted_primary, " is to lead it");
  }
  // The request has needed no change, or its plan was canceled. Without a new
  // epoch, no further request with `if_epoch` would be accepted.
  if (IsEpochClaimed(view.stored()) && !HasPlanUnderWay(view.stored())) {
    return "a request has required its epoch";
  }
  return std::nullopt;
}

}  // namespace whale::control
