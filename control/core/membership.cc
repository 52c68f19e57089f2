#include "control/core/membership.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "control/core/activation.h"
#include "control/core/hand_over.h"
#include "control/core/links.h"
#include "control/core/plan/stand_ins.h"
#include "logstore/history_message.h"

namespace whale::control {
namespace {

// A learner has caught up when it lacks no more than this part of the window:
// the rest is delivered within the configuration that it joins.
constexpr uint64_t kWindowPart = 16;
// Fullness is in thousandths.
constexpr uint32_t kWholePool = 1000;

const std::string& StoredPool(const proto::StoredState& stored,
                              uint32_t server) {
  for (const proto::StoredServer& entry : stored.servers()) {
    if (entry.server_id() == server) return entry.pool_uuid();
  }
  static const std::string kNone;
  return kNone;
}

// Returns true if this process did not do in time what it was told, and has not
// done it since.
bool IsIdle(const ShardView& view, const ServerState& server) {
  const auto idle = view.state.idle.find(server.id());
  if (idle == view.state.idle.end() ||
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

}  // namespace

std::string WhyUnfit(const ShardView& view, uint32_t server) {
  const ClusterView& cluster = view.cluster;
  std::string away =
      cluster.registry.WhyAway(server, cluster.silence_ns, cluster.now_ns);
  if (!away.empty()) return away;
  const ServerState& state = *cluster.registry.Find(server);
  if (state.report.pool_uuid() != StoredPool(cluster.stored, server)) {
    return absl::StrCat("server ", server,
                        " came with another pool than the cluster knew");
  }
  if (!IsIdle(view, state)) return "";
  return absl::StrCat("server ", server,
                      " reports but does not do what it is told");
}

bool HasNewPool(const ShardView& view, uint32_t server) {
  const ServerState* state = view.cluster.registry.Find(server);
  return state != nullptr &&
         state->report.pool_uuid() != StoredPool(view.cluster.stored, server);
}

bool LeaseIsOver(const ShardView& view, uint32_t server) {
  const ClusterView& cluster = view.cluster;
  if (cluster.now_ns < cluster.leases.FreeAtNs(view.shard, {server})) {
    return false;
  }
  return cluster.registry.Find(server) != nullptr ||
         cluster.now_ns - cluster.leases.leading_since_ns() >=
             cluster.options.register_grace_ns;
}

uint32_t LeastSurvivors(const ShardView& view) {
  const proto::StoredShard& stored = view.stored();
  uint32_t least = stored.policy().min_replicas();
  // The operator may have asked for fewer since.
  if (stored.has_next_policy()) {
    least = std::min(least, stored.next_policy().min_replicas());
  }
  // A shard that has fewer members than its policy asks for must not wait for
  // more than it has.
  least = std::min(least, static_cast<uint32_t>(stored.members_size()));
  if (Planted(PlantedBug::kEmptyLearnerCounts)) {
    for (const uint32_t server : stored.placed()) {
      const bool learns =
          !view.IsMember(server) && WhyUnfit(view, server).empty();
      if (learns && least > 1) --least;
    }
  }
  return least;
}

absl::StatusOr<std::vector<uint32_t>> Survivors(const ShardView& view) {
  std::vector<uint32_t> survivors;
  std::vector<std::string> lost;
  const auto& candidates = Planted(PlantedBug::kSurvivorsNotStored)
                               ? view.stored().placed()
                               : view.stored().members();
  for (const uint32_t member : candidates) {
    std::string why = WhyUnfit(view, member);
    if (why.empty()) {
      survivors.push_back(member);
    } else if (!LeaseIsOver(view, member)) {
      return absl::UnavailableError(absl::StrCat(
          why, "; the shard goes on when it returns or its lease is over"));
    } else {
      lost.push_back(std::move(why));
    }
  }
  // Their leases end during the change: activation waits for that.
  for (const uint32_t member : CutOffMembers(view).members) {
    std::erase(survivors, member);
  }
  const uint32_t least = LeastSurvivors(view);
  if (survivors.size() >= least) return survivors;
  return absl::UnavailableError(
      absl::StrCat(absl::StrJoin(lost, ", "), "; the shard needs ", least,
                   " replicas to go on and has ", survivors.size(),
                   ": bring one of those servers back, with its pool"));
}

bool LacksOldRecords(const proto::ShardReport& learner,
                     const proto::ShardReport& member) {
  if (learner.incomplete()) return !Planted(PlantedBug::kLearnerIncomplete);
  return learner.durable() < member.limit() &&
         !Planted(PlantedBug::kLearnerBelowLimit);
}

bool HasCaughtUp(const ShardView& view, uint32_t server) {
  const proto::StoredShard& stored = view.stored();
  const proto::ShardReport* own = view.ReportOf(server);
  const proto::ShardReport* primary = view.ReportOf(stored.members(0));
  if (own == nullptr || primary == nullptr || own->damaged() ||
      own->phase() != proto::SHARD_LEARNING || own->epoch() != stored.epoch() ||
      LacksOldRecords(*own, *primary)) {
    return false;
  }
  // A member without a free slot stops all writes, also those that make room.
  // That risk is taken only if no write is possible without the learner, or
  // if the primary is overfull, too.
  if (own->fullness() > kWholePool && primary->fullness() <= kWholePool &&
      static_cast<uint32_t>(stored.members_size()) >=
          stored.policy().min_replicas()) {
    return false;
  }
  // A member must tell apart what different epochs wrote above its copy.
  const logstore::History history = logstore::HistoryFrom(stored.history());
  if (!history.CanFollow(Lsn(own->durable()))) return false;
  return own->durable() + stored.policy().window_bytes() / kWindowPart >=
         primary->announced();
}

std::vector<uint32_t> Joining(const ShardView& view) {
  std::vector<uint32_t> joining;
  for (const uint32_t server : Learners(view)) {
    if (!WhyUnfit(view, server).empty() || IsStopping(view.cluster, server)) {
      continue;
    }
    if (IsPaused(view.state.pauses, server, view.now_ns()) ||
        IsPaused(view.state.damage_pauses, server, view.now_ns()) ||
        IsPaused(view.state.link_pauses, server, view.now_ns()) ||
        HasLinkFault(view, server)) {
      continue;
    }
    if (HasCaughtUp(view, server)) joining.push_back(server);
  }
  return joining;
}

bool AllPlacedAreWhole(const ShardView& view) {
  const proto::StoredShard& stored = view.stored();
  if (!PlacedWorkTogether(view)) return false;
  return std::all_of(stored.placed().begin(), stored.placed().end(),
                     [&](uint32_t server) {
                       const proto::ShardReport* report = view.ReportOf(server);
                       return view.IsMember(server) && report != nullptr &&
                              !IsStopping(view.cluster, server) &&
                              report->phase() == proto::SHARD_ACTIVE &&
                              report->epoch() == stored.epoch() &&
                              report->durable() >= stored.start();
                     });
}

std::vector<uint32_t> Leaving(const ShardView& view) {
  std::vector<uint32_t> leaving;
  if (!AllPlacedAreWhole(view)) return leaving;
  for (const uint32_t member : view.stored().members()) {
    if (view.IsPlaced(member)) continue;
    if (!IsPaused(view.state.pauses, member, view.now_ns())) {
      leaving.push_back(member);
    }
  }
  return leaving;
}

}  // namespace whale::control
