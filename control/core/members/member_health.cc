#include "control/core/members/member_health.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "control/core/health/fitness.h"
#include "control/core/health/suspicions.h"
#include "control/core/logs/kept_logs.h"
#include "control/core/logs/lone_source.h"
#include "control/core/members/second_member.h"
#include "control/core/view/facts.h"

namespace whale::control {
namespace {

// Returns true if the member serves, and has all values of earlier epochs.
bool IsIntact(const ShardView& view, uint32_t member) {
  const proto::ShardReport* report = view.ReportOf(member);
  return report != nullptr && report->phase() == proto::SHARD_ACTIVE &&
         report->epoch() == view.stored().epoch() &&
         report->durable() >= view.stored().start();
}

bool CanSpare(const ShardView& view, uint32_t server, Cause cause) {
  const auto& members = view.stored().members();
  if (!view.IsMember(server)) return CanSpareNonMember(view, cause);
  std::vector<uint32_t> rest;
  for (const uint32_t other : members) {
    if (other == server || OwnCause(view, other) != Cause::kNone ||
        view.cluster.suspicions.Of(other).gone.cause != Cause::kNone ||
        view.cluster.suspicions.Of(other).sick.cause == Cause::kDiskHung) {
      continue;
    }
    const proto::ShardReport* report = view.ReportOf(other);
    if (report != nullptr && !report->damaged()) rest.push_back(other);
  }
  // A refill waits out the lease anyway, which never ends for a hung disk.
  if (rest.size() < LeastSurvivors(view)) {
    return cause == Cause::kDiskHung && MayRefill(view, rest);
  }
  if (cause != Cause::kSlow) return CheckNotLoneSource(view, rest).ok();
  return rest.size() >= WantedBesideSlow(view) &&
         rest.size() + 1 >= view.cluster.stored.replicas() &&
         std::ranges::all_of(rest, [&](uint32_t other) {
           return IsIntact(view, other) && !IsStopping(view.cluster, other);
         });
}

}  // namespace

bool IsConvicted(const ShardView& view, uint32_t server) {
  const Cause cause = EvidenceAgainst(view, server);
  return cause != Cause::kNone && CanSpare(view, server, cause);
}

MemberHealth HealthOf(const ShardView& view, uint32_t server) {
  const HealthState& state = view.state.health;
  const Suspect& suspect = view.cluster.suspicions.Of(server);
  MemberHealth health;
  if (IsConvicted(view, server)) {
    health.cause = suspect.verdict().cause;
    health.may_exclude = true;
  } else {
    health.cause = OwnCause(view, server);
    health.may_exclude = !health.is_fit() && LeaseIsOver(view, server);
  }
  const bool rests = suspect.recovers_from != Cause::kNone &&
                     !view.stored().policy().waits_for_lease() &&
                     CanSpare(view, server, Cause::kSlow);
  health.may_join_at_ns = std::max({PausedUntilNs(state.change_pauses, server),
                                    PausedUntilNs(state.damage_pauses, server),
                                    PausedUntilNs(state.link_pauses, server),
                                    rests ? suspect.rest.until_ns : 0});
  return health;
}

std::string WhyUnfit(const ShardView& view, uint32_t server) {
  const Cause cause = HealthOf(view, server).cause;
  if (cause == Cause::kNone && FateOfLog(view, server) == LogFate::kKept) {
    return absl::StrCat("the pool of server ", server,
                        " is kept until you release it");
  }
  return TextOf(cause, server);
}

void NoteFailover(const ShardView& view, const std::vector<uint32_t>& survivors,
                  ChangeRecord* record) {
  for (const uint32_t member : view.stored().members()) {
    if (Contains(survivors, member)) continue;
    const Cause cause = HealthOf(view, member).cause;
    record->cause = cause == Cause::kNone ? Cause::kCutOff : cause;
    // The change may have begun for another member, such as one that has
    // restarted and stays. Readers want to know why this one has left.
    if (cause != Cause::kNone) record->reason = TextOf(cause, member);
    if (IsByEvidence(cause)) {
      const Verdict& verdict = view.cluster.suspicions.Of(member).verdict();
      record->evidence = verdict.evidence;
      // Nothing has paused for a slow server.
      if (cause != Cause::kSlow) {
        record->detect_ns = view.now_ns() - verdict.since_ns;
      }
    } else if (!view.cluster.IsPresent(member)) {
      record->detect_ns = view.now_ns() - AbsentSinceNs(view.cluster, member);
    }
    return;
  }
}

bool HasConvicted(const ShardView& view) {
  return std::ranges::any_of(view.stored().members(), [&](uint32_t member) {
    return IsConvicted(view, member);
  });
}

}  // namespace whale::control
