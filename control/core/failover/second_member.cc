#include "control/core/failover/second_member.h"

#include <algorithm>
#include <iterator>
#include <variant>

#include "absl/strings/str_cat.h"
#include "common/planted_bug.h"
#include "common/status_macros.h"
#include "control/core/copy_progress.h"
#include "control/core/hand_over.h"
#include "control/core/health/suspicions.h"
#include "control/core/lost_shard.h"
#include "control/core/membership.h"
#include "control/core/next_configuration.h"
#include "control/core/plan/stand_ins.h"
#include "control/core/recovery/pool_judgment.h"

namespace whale::control {
namespace {

bool CanTakePartInRefill(const ClusterView& cluster, uint32_t server) {
  return cluster.IsPresent(server) && !IsStopping(cluster, server) &&
         cluster.registry.Find(server)->report.newest_version() >= kVersion14;
}

// A restarted server cannot tell whether its pool is an old copy. A new leader
// does not know the processes of a change that was under way, but they know
// themselves.
bool MayBeRefillSource(const ShardView& view, uint32_t member) {
  const proto::ShardReport* report = view.ReportOf(member);
  return report != nullptr && JudgeMember(view, member).is_complete() &&
         !report->restored() &&
         (!view.stored().lacks_values() || report->has_all_values()) &&
         CanTakePartInRefill(view.cluster, member) &&
         (report->adopted_epoch() == view.stored().epoch() ||
          view.TakesPart(*view.cluster.registry.Find(member)) ||
          Planted("restarted-source"));
}

}  // namespace

std::vector<uint32_t> RefillTargets(const ShardView& view,
                                    const std::vector<uint32_t>& survivors) {
  const ClusterView& cluster = view.cluster;
  std::vector<uint32_t> targets = Learners(view);
  std::erase_if(targets, [&](uint32_t id) { return IsConvicted(view, id); });
  for (const uint32_t id : view.stored().members()) {
    if (HasNewPool(view, id) &&
        cluster.suspicions.Of(id).verdict().cause == Cause::kNone) {
      targets.push_back(id);
    }
  }
  std::erase_if(targets, [&](uint32_t id) {
    return !CanTakePartInRefill(cluster, id) ||
           (HasNewPool(view, id) &&
            cluster.stored.cluster_version() < kVersion14);
  });
  // The copy overwrites what is left of their logs. It must not pass for the
  // member's log after a restart, which takes the mark of version 15.
  if (cluster.stored.cluster_version() < kVersion15) return targets;
  for (const uint32_t id : view.stored().members()) {
    if (survivors.size() + targets.size() >= LeastSurvivors(view)) break;
    if (!Contains(survivors, id) && !HasNewPool(view, id) &&
        CanTakePartInRefill(cluster, id) &&
        cluster.suspicions.Of(id).verdict().cause == Cause::kNone &&
        !JudgeMember(view, id).is_complete()) {
      targets.push_back(id);
    }
  }
  return targets;
}

bool HasRefillSource(const ShardView& view,
                     const std::vector<uint32_t>& survivors) {
  const proto::StoredShard& stored = view.stored();
  return view.state.store_is_confirmed && !IsBeingEmptied(stored) &&
         !Planted("lone-survivor-waits") &&
         std::ranges::any_of(survivors, [&](uint32_t id) {
           return MayBeRefillSource(view, id);
         });
}

bool MayRefill(const ShardView& view, const std::vector<uint32_t>& survivors) {
  return HasRefillSource(view, survivors) &&
         survivors.size() + RefillTargets(view, survivors).size() >=
             LeastSurvivors(view);
}

std::vector<uint32_t> SourcesForRefill(const ShardView& view,
                                       std::vector<uint32_t> members) {
  const size_t dropped = std::erase_if(members, [&](uint32_t id) {
    return !JudgeMember(view, id).is_complete();
  });
  if (dropped == 0 || members.size() >= LeastSurvivors(view) ||
      !MayRefill(view, members)) {
    members.clear();
  }
  return members;
}

absl::StatusOr<Refill> PlanRefill(const ShardView& view, const Change& change) {
  Change with_all = change;
  with_all.joining = RefillTargets(view, change.survivors);
  WHALE_ASSIGN_OR_RETURN(const Cut cut, CutOf(view, with_all));
  const auto source = std::ranges::find_if(cut.members, [&](uint32_t id) {
    return MayBeRefillSource(view, id) &&
           WholeBelow(*view.ReportOf(id), view.stored(), view.first_lsn()) >=
               cut.committed;
  });
  if (source == cut.members.end()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the shard needs ", LeastSurvivors(view),
                     " replicas, and server ", cut.members.front(),
                     " is missing values, so it cannot refill another: bring "
                     "an absent server back, with its pool"));
  }
  return Refill{.source = *source,
                .end = cut.committed,
                .targets = with_all.joining,
                .needed = LeastSurvivors(view) - cut.members.size()};
}

std::vector<uint32_t> Refilled(const ShardView& view, const Refill& refill,
                               const std::vector<uint32_t>& servers) {
  std::vector<uint32_t> refilled;
  std::ranges::copy_if(servers, std::back_inserter(refilled), [&](uint32_t id) {
    const proto::ShardReport* own = view.ReportOf(id);
    // Activation waits only for the leases of servers that are no members. The
    // process that had this member's old pool may still run.
    const bool may_have_lease =
        view.IsMember(id) &&
        view.now_ns() < view.cluster.leases.CertainlyFreeAtNs(view.shard, {id});
    return own != nullptr && !may_have_lease &&
           own->epoch() == view.stored().epoch() &&
           (own->phase() == proto::SHARD_LEARNING || view.change()->Has(id)) &&
           !own->damaged() && !own->incomplete() &&
           (own->durable() >= refill.end || Planted("stored-before-copy"));
  });
  return refilled;
}

const Refill* RefillUnderWay(const ShardView& view) {
  const Change* change = view.change();
  if (change == nullptr || !change->In<Change::Sealing>()) return nullptr;
  const auto& refill = std::get<Change::Sealing>(change->step).refill;
  return refill.has_value() ? &refill.value() : nullptr;
}

std::string RefillText(const ShardView& view, const Refill& refill) {
  std::string text =
      absl::StrCat("the shard needs ", LeastSurvivors(view),
                   " replicas, and continues once server ", refill.source,
                   " has refilled another, or an absent one returns");
  for (const uint32_t id : refill.targets) {
    absl::StrAppend(&text, "; ", CopiedText(view, id, refill.source));
    const std::string& note = view.cluster.registry.Find(id)->report.note();
    if (!note.empty()) absl::StrAppend(&text, " (", note, ")");
  }
  return text;
}

}  // namespace whale::control
