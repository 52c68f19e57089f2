#include "control/core/split/split_plan.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "control/core/plan/balance.h"
#include "control/core/split/split_space.h"
#include "control/core/state/workers.h"
#include "control/core/state/zones.h"
#include "control/core/view/cluster_version.h"
#include "logstore/pool_shares.h"
#include "proto/refusal.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

using ServerCheck = absl::FunctionRef<absl::Status(uint32_t server)>;

void PutPrimaryFirst(const proto::StoredState& state, ServerList* servers) {
  std::map<uint32_t, int> primaries;
  for (const proto::StoredShard& shard : state.shards()) {
    ++primaries[shard.members(0)];
  }
  std::iter_swap(servers->begin(),
                 std::min_element(servers->begin(), servers->end(),
                                  [&](uint32_t a, uint32_t b) {
                                    return primaries[a] < primaries[b];
                                  }));
}

// A server that fails `check` is passed over, unless its zone is needed.
absl::StatusOr<ServerList> ChooseServers(const proto::StoredState& state,
                                         ServerCheck check) {
  const uint32_t child = state.shard_count();
  const Zones zones(state);
  const std::map<uint32_t, int> loads = Loads(state);
  std::map<uint32_t, absl::Status> candidates;
  for (const auto& [server, load] : loads) {
    if (CanHold(state, server, child)) candidates[server] = check(server);
  }
  ServerList chosen;
  const auto cost = [&](const auto& candidate) {
    return std::tuple(zones.Neighbours(candidate.first, chosen),
                      !candidate.second.ok(), loads.at(candidate.first));
  };
  while (static_cast<uint32_t>(chosen.size()) < state.replicas()) {
    const auto best = std::min_element(
        candidates.begin(), candidates.end(),
        [&](const auto& a, const auto& b) { return cost(a) < cost(b); });
    if (best == candidates.end()) {
      return absl::UnavailableError(absl::StrCat(
          "shard ", child, " needs ", state.replicas(), " servers, and only ",
          chosen.size(), " in service can hold it: add servers"));
    }
    WHALE_RETURN_IF_ERROR(best->second);
    chosen.Add(best->first);
    candidates.erase(best);
  }
  PutPrimaryFirst(state, &chosen);
  return chosen;
}

// Leaves of a split that is under way only its result.
void AssumeSplitIsDone(proto::StoredState* state) {
  const auto shards = static_cast<uint32_t>(state->shards_size());
  SetShardCounts({.first = CountsOf(*state).first,
                  .named = shards,
                  .routed = shards,
                  .kept = shards},
                 state);
  state->set_shard_count(shards);
  state->clear_split();
}

void AssumeChild(const ServerList& servers, proto::StoredState* state) {
  const uint32_t number = state->shard_count();
  proto::StoredShard child;
  child.set_shard(number);
  *child.mutable_placed() = servers;
  *child.mutable_members() = servers;
  *child.mutable_policy() =
      state->shards(static_cast<int>(ParentOf(number, CountsOf(*state).first)))
          .policy();
  *state->add_shards() = std::move(child);
  AssumeSplitIsDone(state);
}

// Plays all splits through. Replicas that are leaving count as gone.
absl::Status CheckSpaceForAll(const ClusterView& cluster, uint32_t shards) {
  proto::StoredState state = cluster.wanted;
  for (proto::StoredShard& shard : *state.mutable_shards()) {
    *shard.mutable_members() = shard.placed();
  }
  SplitSpace space(cluster);
  while (state.shard_count() < shards) {
    WHALE_ASSIGN_OR_RETURN(const ServerList servers,
                           ChooseServers(state, [&](uint32_t server) {
                             return space.Check(state, server);
                           }));
    space.Halve(ParentOf(state.shard_count(), CountsOf(state).first));
    AssumeChild(servers, &state);
  }
  return absl::OkStatus();
}

absl::Status CheckNumber(uint32_t shards, const proto::StoredState& state) {
  if (shards < state.shard_count()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the cluster has ", state.shard_count(),
                     " shards, and shards are never merged: to get ", shards,
                     ", restore a backup into a new cluster"));
  }
  if (shards > kMaxSplitShards) {
    return absl::InvalidArgumentError(
        absl::StrCat("splits give at most ", kMaxSplitShards, " shards, not ",
                     shards, "; for more capacity, use larger pools"));
  }
  return absl::OkStatus();
}

absl::Status CheckFormat(const proto::StoredState& state) {
  if (logstore::AreaFitsSegment(state.segment_bytes(), state.ring_slots())) {
    return absl::OkStatus();
  }
  return proto::Refuse(
      proto::REFUSAL_LIMIT, "the metadata rings of a new shard (",
      state.ring_slots(), " slots each) do not fit into a segment of ",
      state.segment_bytes(),
      " bytes: restore a backup into a new cluster with more shards");
}

absl::Status CheckConsent(const proto::SplitRequest& request,
                          const proto::StoredState& state) {
  if (state.shard_count() > 1 || request.end_atomicity()) {
    return absl::OkStatus();
  }
  return proto::Refuse(
      proto::REFUSAL_NEEDS_CONSENT,
      "this cluster has one shard, so any keys can be used together, and a "
      "split ends that for good. Afterwards, batches, transactions, scripts "
      "and commands such as MGET, MSET and RENAME are refused (CROSSSLOT) ",
      state.key_tags() ? "unless all their keys have the same {tag}"
                       : "if they have several keys, since the cluster has no "
                         "key tags",
      ". That includes redis-py's default pipeline. Redis pipelines across "
      "such groups also become much slower, because each write waits for the "
      "commit of the one before, unless the gateways have --pipeline-order "
      "group. Add --end-atomicity to accept that");
}

}  // namespace

std::string CancelSplit(proto::StoredState* state) {
  state->clear_split_failure();
  if (!state->has_split()) return "no split is under way";
  const proto::StoredSplit split = state->split();
  if (split.step() > proto::SPLIT_COPY) {
    state->mutable_split()->set_target_shards(state->shard_count());
    return absl::StrCat("the split that makes shard ", split.child(),
                        " is past its copy and continues; the cluster then "
                        "stays at ",
                        state->shard_count(), " shards");
  }
  if (split.step() == proto::SPLIT_COPY) {
    const proto::StoredShard& child = *state->shards().rbegin();
    state->set_canceled_epoch(std::max(child.epoch(), child.reserved_epoch()) +
                              1);
    state->mutable_shards()->RemoveLast();
  }
  state->clear_split();
  return absl::StrCat("the split is canceled; the cluster stays at ",
                      state->shard_count(), " shards");
}

absl::StatusOr<std::string> PlanSplit(const proto::SplitRequest& request,
                                      const ClusterView& cluster,
                                      proto::StoredState* state) {
  const uint32_t shards = request.shards();
  if (request.cancel()) {
    if (shards == 0) return CancelSplit(state);
    return absl::InvalidArgumentError(
        "a request either names a number of shards or cancels");
  }
  if (state->has_split()) {
    const uint32_t target = state->split().target_shards();
    if (shards == target) {
      return absl::StrCat("the split to ", target, " shards is under way");
    }
    return proto::Refuse(
        proto::REFUSAL_PLAN_UNDER_WAY, "a split to ", target,
        " shards is under way: wait for it, or run `whale admin split "
        "--cancel`");
  }
  if (shards == state->shard_count()) {
    return absl::StrCat("the cluster has ", shards, " shards already");
  }
  WHALE_RETURN_IF_ERROR(CheckNumber(shards, *state));
  WHALE_RETURN_IF_ERROR(CheckFormat(*state));
  // Servers that are too few stay so: nobody should repeat the request.
  const absl::Status space = CheckSpaceForAll(cluster, shards);
  if (absl::IsUnavailable(space)) {
    return proto::Refuse(proto::REFUSAL_TOO_FEW_SERVERS, space.message());
  }
  WHALE_RETURN_IF_ERROR(space);
  WHALE_RETURN_IF_ERROR(CheckConsent(request, *state));
  state->clear_split_failure();
  state->mutable_split()->set_target_shards(shards);
  state->mutable_split()->set_child(state->shard_count());
  return absl::StrCat("the cluster splits from ", state->shard_count(), " to ",
                      shards, " shards, one at a time",
                      request.end_old_clients()
                          ? PlanOldClients(/*end_old_clients=*/true, state)
                          : "");
}

absl::StatusOr<ServerList> PlaceChild(const ClusterView& cluster) {
  const SplitSpace space(cluster);
  return ChooseServers(cluster.wanted, [&](uint32_t server) {
    const std::string away =
        cluster.registry.WhyAway(server, cluster.silence_ns, cluster.now_ns);
    return away.empty() ? space.Check(cluster.wanted, server)
                        : absl::UnavailableError(away);
  });
}

proto::StoredState StateAfterSplits(const proto::StoredState& state,
                                    uint32_t shards,
                                    const std::vector<uint32_t>& dead) {
  const auto runs = [&dead](uint32_t server) {
    return std::ranges::count(dead, server) == 0
               ? absl::OkStatus()
               : absl::UnavailableError("dead");
  };
  proto::StoredState after = state;
  AssumeSplitIsDone(&after);
  while (after.shard_count() < std::min(shards, kMaxSplitShards)) {
    absl::StatusOr<ServerList> servers = ChooseServers(after, runs);
    // With too few servers that run, the split waits for the others.
    if (!servers.ok()) {
      servers = ChooseServers(after, [](uint32_t) { return absl::OkStatus(); });
    }
    if (!servers.ok()) break;
    AssumeChild(*servers, &after);
  }
  if (after.shard_count() != state.shard_count())
    BalanceIfPossible(&after, dead);
  return after;
}

}  // namespace whale::control
