#include "control/core/plan/replicas.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/status_macros.h"
#include "control/core/plan/balance.h"
#include "control/core/plan/replica_refusals.h"
#include "control/core/state/next_policy.h"
#include "control/core/state/policy.h"
#include "control/core/state/workers.h"
#include "control/core/state/zones.h"
#include "control/core/view/dropped_replicas.h"

namespace whale::control {
namespace {

using ReplyLines = std::set<std::string>;

absl::StatusOr<std::vector<uint32_t>> ServersToDrop(
    const proto::SetReplicasRequest& request, const proto::StoredState& state) {
  if (!request.drop().empty() && request.replicas() > state.replicas()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--drop is for a lower number of replicas, and the cluster has ",
        state.replicas()));
  }
  std::vector<uint32_t> servers;
  for (const uint32_t named : request.drop()) {
    for (const uint32_t id : ServersNamed(state, named)) {
      // A script may repeat the request after it has removed the server.
      if (std::ranges::count(state.servers(), id,
                             &proto::StoredServer::server_id) == 0 &&
          !Contains(state.removed_servers(), id)) {
        return absl::NotFoundError(
            absl::StrCat("server ", id, " is not in this cluster"));
      }
      servers.push_back(id);
    }
  }
  return servers;
}

// Nothing records whether an operator has chosen a value, so each change is
// named.
ReplyLines RaiseDefaults(uint32_t from, proto::StoredState* plan) {
  ReplyLines lines;
  const auto raised = [&](const proto::Policy& old) {
    proto::Policy policy = PolicyForReplicas(old, from, plan->replicas());
    if (policy.mirrors() != old.mirrors()) {
      lines.insert(absl::StrCat("mirrors rises from ", old.mirrors(), " to ",
                                policy.mirrors()));
    }
    if (policy.min_replicas() != old.min_replicas()) {
      lines.insert(absl::StrCat("min_replicas rises from ", old.min_replicas(),
                                " to ", policy.min_replicas(),
                                ", as soon as a shard has so many"));
    }
    return policy;
  };
  *plan->mutable_policy() = raised(plan->policy());
  for (proto::StoredShard& shard : *plan->mutable_shards()) {
    SetPlannedPolicy(raised(PlannedPolicy(shard)), &shard);
  }
  return lines;
}

void DropReplicas(const std::vector<uint32_t>& first,
                  const ClusterView& cluster, proto::StoredState* plan) {
  DropPlaces(
      [&](const proto::StoredShard& shard, uint32_t server) {
        if (Contains(first, server)) return 0;
        return Contains(shard.members(), server) && cluster.IsPresent(server)
                   ? 2
                   : 1;
      },
      plan);
}

ReplyLines PlacementNotes(const std::vector<uint32_t>& drop,
                          const proto::StoredState& plan) {
  ReplyLines lines;
  const Zones zones(plan);
  for (const proto::StoredShard& shard : plan.shards()) {
    for (const uint32_t server : shard.placed()) {
      if (Contains(drop, server)) {
        lines.insert(absl::StrCat(
            "server ", server,
            " keeps replicas that are needed; `whale admin remove-server ",
            server, "` moves them"));
      }
      if (zones.Neighbours(server, shard.placed()) > 0) {
        lines.insert(
            "some replicas share a zone, and may fail together; see `whale "
            "status`");
      }
    }
  }
  return lines;
}

// Of the weakest shard.
std::string SurvivalText(const proto::StoredState& plan) {
  const uint32_t replicas = plan.replicas();
  if (replicas == 1) {
    return "a shard then survives no failure: it stops while its server is "
           "down, and is lost with its pool";
  }
  uint32_t mirrors = replicas - 1;
  uint32_t needed = 1;
  for (const proto::StoredShard& shard : plan.shards()) {
    mirrors = std::min(mirrors, PlannedPolicy(shard).mirrors());
    needed = std::max(needed, PlannedPolicy(shard).min_replicas());
  }
  std::string text = absl::StrCat(
      "a shard then serves with ", replicas - std::min(needed, replicas),
      " of its ", replicas,
      " servers down, and acknowledged writes survive the loss of ", mirrors,
      mirrors == 1 ? " pool" : " pools", " at once");
  if (mirrors + 1 < replicas) {
    absl::StrAppend(&text, "\nlarge values have ", mirrors + 1,
                    mirrors == 0 ? " copy" : " copies",
                    " when they are acknowledged; for more, raise --mirrors "
                    "with `whale admin set-policy`");
  }
  return text;
}

}  // namespace

bool IsPlannedWith(const proto::StoredState& state, uint32_t replicas) {
  return state.replicas() == replicas &&
         std::ranges::all_of(state.shards(), [&](const auto& shard) {
           return static_cast<uint32_t>(shard.placed_size()) == replicas;
         });
}

absl::StatusOr<std::string> PlanReplicas(
    const proto::SetReplicasRequest& request, const ClusterView& cluster,
    proto::StoredState* state) {
  const uint32_t from = state->replicas();
  const uint32_t to = request.replicas();
  WHALE_RETURN_IF_ERROR(CheckOptions({.replicas = to}));
  WHALE_ASSIGN_OR_RETURN(const std::vector<uint32_t> drop,
                         ServersToDrop(request, *state));
  proto::StoredState plan = *state;
  ReplyLines notes;
  // Scripts state the number at each run, whatever the cluster is busy with.
  if (!IsPlannedWith(plan, to)) {
    WHALE_RETURN_IF_ERROR(CheckMayResize(cluster, to));
    plan.set_replicas(to);
    if (to > from) notes = RaiseDefaults(from, &plan);
    DropReplicas(drop, cluster, &plan);
    AddPlaces(
        [&](const proto::StoredShard& shard, uint32_t server) {
          return (Contains(shard.members(), server) ? 1 : 0) +
                 (HasReplica(cluster, shard, server) ? 1 : 0);
        },
        &plan);
    WHALE_RETURN_IF_ERROR(CheckResized(cluster, plan));
  }
  notes.merge(PlacementNotes(drop, plan));
  std::vector<std::string> lines = {absl::StrCat(
      "each shard is to have ", to, to == 1 ? " replica" : " replicas",
      to == from ? ", as was planned already"
                 : absl::StrCat(" instead of ", from))};
  lines.insert(lines.end(), notes.begin(), notes.end());
  lines.push_back(SurvivalText(plan));
  *state = std::move(plan);
  return absl::StrJoin(lines, "\n");
}

}  // namespace whale::control
