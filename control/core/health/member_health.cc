#include "control/core/health/member_health.h"

#include <algorithm>

#include "common/rare_branch.h"
#include "control/core/activation.h"
#include "control/core/failover/known_pools.h"
#include "control/core/failover/mode.h"
#include "control/core/failover/second_member.h"
#include "control/core/hand_over.h"
#include "control/core/health/lone_source.h"
#include "control/core/health/suspicions.h"
#include "control/core/membership.h"

namespace whale::control {
namespace {

// Returns true if this process did not do in time what it was told, and has not
// done it since.
bool IsIdle(const ShardView& view, const ServerState& server) {
  const auto idle = view.state.health.idle.find(server.id());
  if (idle == view.state.health.idle.end() ||
      idle->second.incarnation != server.incarnation()) {
    return false;
  }
  const proto::ShardReport* report = view.ReportOf(server.id());
  if (report != nullptr && report->ended_epoch() >= idle->second.epoch) {
    return false;
  }
  // The server may have done by now what held up the activation. Then it may
  // have a lease, and no change keeps it from having the next one.
  if (!view.is_reserved() && HasDoneItsPart(view, server.id())) {
    RareBranch<"activate: idle member has gone on">();
    return false;
  }
  return true;
}

// By what the coordinator sees itself.
Cause OwnCause(const ShardView& view, uint32_t server) {
  const ClusterView& cluster = view.cluster;
  const Cause absence =
      cluster.registry.Absence(server, cluster.silence_ns, cluster.now_ns);
  if (absence != Cause::kNone) return absence;
  if (HasNewPool(view, server)) return Cause::kOtherPool;
  return IsIdle(view, *cluster.registry.Find(server)) ? Cause::kIdle
                                                      : Cause::kNone;
}

// Returns true if the member serves, and has all values of earlier epochs.
bool IsIntact(const ShardView& view, uint32_t member) {
  const proto::ShardReport* report = view.ReportOf(member);
  return report != nullptr && report->phase() == proto::SHARD_ACTIVE &&
         report->epoch() == view.stored().epoch() &&
         report->durable() >= view.stored().start();
}

// A slow server still serves, so it is left out only while so many others do.
size_t WantedBesideSlow(const ShardView& view) {
  const proto::Policy& policy = view.stored().policy();
  return std::max(policy.min_replicas(), policy.mirrors() + 1);
}

bool CanSpare(const ShardView& view, uint32_t server, Cause cause) {
  const auto& members = view.stored().members();
  if (!view.IsMember(server)) {
    const auto present = std::ranges::count_if(members, [&](uint32_t member) {
      return OwnCause(view, member) == Cause::kNone;
    });
    return cause != Cause::kSlow ||
           static_cast<size_t>(present) >= WantedBesideSlow(view);
  }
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
  const Cause cause = view.cluster.suspicions.Of(server).verdict().cause;
  return cause != Cause::kNone &&
         FailsOverFast(view.cluster.stored, view.stored().policy()) &&
         (!IsSickness(cause) || view.cluster.IsPresent(server)) &&
         CanSpare(view, server, cause);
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
  const bool rests =
      suspect.recovers_from != Cause::kNone &&
      FailsOverFast(view.cluster.stored, view.stored().policy()) &&
      CanSpare(view, server, Cause::kSlow);
  health.may_join_at_ns = std::max({PausedUntilNs(state.change_pauses, server),
                                    PausedUntilNs(state.damage_pauses, server),
                                    PausedUntilNs(state.link_pauses, server),
                                    rests ? suspect.rest.until_ns : 0});
  return health;
}

int64_t AbsentSinceNs(const ClusterView& cluster, uint32_t server) {
  const ServerState* state = cluster.registry.Find(server);
  if (state == nullptr) return cluster.leases.leading_since_ns();
  if (!state->attached) return state->away_since_ns;
  return state->progress == 0 ? state->heard_ns : state->progress_ns;
}

void NoteFailover(const ShardView& view, const std::vector<uint32_t>& survivors,
                  ChangeRecord* record) {
  for (const uint32_t member : view.stored().members()) {
    if (Contains(survivors, member)) continue;
    const Cause cause = HealthOf(view, member).cause;
    record->cause = cause == Cause::kNone ? Cause::kCutOff : cause;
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

bool HasNewPool(const ShardView& view, uint32_t server) {
  const ServerState* state = view.cluster.registry.Find(server);
  return state != nullptr &&
         state->report.pool_uuid() !=
             ExpectedPool(view.cluster.stored, view.stored(), server);
}

bool LeaseIsOver(const ShardView& view, uint32_t server) {
  const ClusterView& cluster = view.cluster;
  const ServerState* state = cluster.registry.Find(server);
  const int64_t heard_ns =
      state == nullptr ? cluster.leases.leading_since_ns() : state->heard_ns;
  // A long stall of the coordinator breaks streams, and lets all leases expire.
  // The server keeps the time that it had left to come back.
  const int64_t listened_ns =
      cluster.registry.ListenedNs(heard_ns, cluster.now_ns);
  if (heard_ns + listened_ns < cluster.leases.FreeAtNs(view.shard, {server})) {
    return false;
  }
  return state != nullptr || listened_ns >= cluster.options.register_grace_ns;
}

}  // namespace whale::control
