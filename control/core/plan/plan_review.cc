#include "control/core/plan/plan_review.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/status_macros.h"
#include "control/core/plan/balance.h"
#include "control/core/plan/capacity.h"
#include "control/core/plan/evacuation.h"
#include "control/core/state/shard_plan.h"
#include "control/core/state/zones.h"
#include "control/core/view/dead_servers.h"
#include "control/core/view/volume_rules.h"
#include "proto/refusal.h"

namespace whale::control {
namespace {

struct MovedReplica {
  const proto::StoredShard* shard;  // of the plan
  uint32_t to;
};

std::vector<MovedReplica> MovedBy(const proto::StoredState& plan,
                                  const proto::StoredState& before) {
  std::vector<MovedReplica> moved;
  for (int s = 0; s < std::min(before.shards_size(), plan.shards_size()); ++s) {
    const ServerList& old = before.shards(s).placed();
    // For set-replicas, a complete replica counts more than its zone.
    if (old.size() != plan.shards(s).placed_size()) continue;
    // A move that is taken back leaves the replicas where they are.
    if (std::ranges::is_permutation(before.shards(s).placed_before(),
                                    plan.shards(s).placed())) {
      continue;
    }
    for (const uint32_t id : plan.shards(s).placed()) {
      if (!Contains(old, id)) moved.push_back({&plan.shards(s), id});
    }
  }
  return moved;
}

std::string NotesOfDeadServers(const ClusterView& cluster,
                               const proto::StoredState& plan) {
  const std::vector<uint32_t> dead = DeadServers(cluster);
  if (dead.empty()) return "";
  std::set<std::string> notes;
  for (const auto& [shard, to] : MovedBy(plan, cluster.wanted)) {
    if (Contains(dead, to)) {
      notes.insert(
          absl::StrCat("\nserver ", to,
                       " is unreachable, so this waits until it runs again"));
    }
    if (const uint32_t better = BetterPlace(plan, *shard, to, {});
        Contains(dead, better)) {
      notes.insert(absl::StrCat(
          "\nreplicas will share a zone, because server ", better,
          " is unreachable; once it is back, run `whale admin balance`"));
    }
  }
  return absl::StrJoin(notes, "");
}

}  // namespace

absl::Status CheckZones(const ClusterView& cluster,
                        const proto::StoredState& plan) {
  const std::vector<uint32_t> absent = AbsentServers(cluster);
  for (const MovedReplica& move : MovedBy(plan, cluster.wanted)) {
    if (BetterPlace(plan, *move.shard, move.to, {}) == 0) continue;
    const uint32_t better = BetterPlace(plan, *move.shard, move.to, absent);
    if (better == 0) {
      WHALE_RETURN_IF_ERROR(
          CheckNoneMayRegister(cluster, DeadServers(cluster)));
      continue;
    }
    const Zones zones(plan);
    const uint32_t neighbour =
        *std::ranges::find_if(move.shard->placed(), [&](uint32_t other) {
          return other != move.to && zones.Same(other, move.to);
        });
    return proto::Refuse(
        proto::REFUSAL_SHARED_ZONE, "server ", move.to,
        " is in the same zone as server ", neighbour,
        ", which also holds shard ", move.shard->shard(),
        ", and both may fail together; the better place is server ", better);
  }
  return absl::OkStatus();
}

std::vector<uint32_t> ChangedChains(const proto::StoredState& before,
                                    const proto::StoredState& plan) {
  std::vector<uint32_t> shards;
  for (int s = 0; s < std::min(before.shards_size(), plan.shards_size()); ++s) {
    const ServerList& old = before.shards(s).fixed_chain();
    const ServerList& next = plan.shards(s).fixed_chain();
    if (!old.empty() && !next.empty() && !std::ranges::equal(old, next) &&
        !std::ranges::equal(before.shards(s).placed(),
                            plan.shards(s).placed())) {
      shards.push_back(static_cast<uint32_t>(s));
    }
  }
  return shards;
}

std::string NotesOfChains(const proto::StoredState& before,
                          const proto::StoredState& plan) {
  std::string notes;
  for (const uint32_t shard : ChangedChains(before, plan)) {
    const auto s = static_cast<int>(shard);
    absl::StrAppend(&notes, "\nthe fixed chain of shard ", shard,
                    " changes from ",
                    absl::StrJoin(before.shards(s).fixed_chain(), ","), " to ",
                    absl::StrJoin(plan.shards(s).fixed_chain(), ","));
  }
  return notes;
}

absl::StatusOr<std::string> ReviewPlan(const ClusterView& cluster,
                                       proto::StoredState* plan) {
  WHALE_RETURN_IF_ERROR(CheckZones(cluster, *plan));
  WHALE_RETURN_IF_ERROR(CompletePlan(cluster, plan));
  const proto::StoredState& before = cluster.wanted;
  WHALE_RETURN_IF_ERROR(proto::WithRefusal(
      proto::REFUSAL_SETTING_CONFLICT,
      CheckPlanWithVolumes(before, *plan, cluster.registry.servers())));
  WHALE_RETURN_IF_ERROR(proto::WithRefusal(
      proto::REFUSAL_NO_SPACE, CheckPlanFits(before, *plan, cluster.registry)));
  for (int s = 0; s < std::min(before.shards_size(), plan->shards_size());
       ++s) {
    UpdateOutgoing(before.shards(s), plan->mutable_shards(s));
  }
  return NotesOfChains(before, *plan) + NotesOfDeadServers(cluster, *plan);
}

}  // namespace whale::control
