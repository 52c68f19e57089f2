#include "control/core/balance.h"

#include <algorithm>
#include <compare>
#include <utility>

#include "control/core/server_list.h"
#include "control/core/workers.h"
#include "control/core/zones.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

int WeightOf(const proto::StoredState& state, const proto::StoredShard& shard) {
  const ShardCounts counts = CountsOf(state);
  // The newest shard is among the narrowest.
  const auto newest = static_cast<uint32_t>(state.shards_size() - 1);
  if (newest < counts.first) return 1;
  return static_cast<int>(counts.Width(shard.shard()) / counts.Width(newest));
}

// The improvements by moving a replica, in order of importance.
struct Gain {
  int zones = 0;       // fewer replicas of the shard in the replica's zone
  bool empty = false;  // the replica is only planned: no data moves
  int load = 0;        // difference of the servers' loads

  auto operator<=>(const Gain&) const = default;
};

// The server in service that should hold the replica on `from` instead: in the
// zone with the fewest other replicas, and there the one with the least load.
// 0: all that can hold the shard do. `workers`: of each host.
uint32_t BestPlace(const proto::StoredShard& shard, uint32_t from,
                   uint32_t workers, const Zones& zones,
                   const std::map<uint32_t, int>& loads) {
  uint32_t best = 0;
  std::pair<int, int> least;
  for (const auto& [server, load] : loads) {
    if (Contains(shard.placed(), server) ||
        !CanHold(workers, server, shard.shard())) {
      continue;
    }
    const std::pair cost(zones.Neighbours(server, shard.placed(), from), load);
    if (best != 0 && cost >= least) continue;
    best = server;
    least = cost;
  }
  return best;
}

void Evacuate(const Zones& zones, proto::StoredState* state,
              std::map<uint32_t, int>* loads) {
  for (proto::StoredShard& shard : *state->mutable_shards()) {
    const ServerList placed = shard.placed();
    for (const uint32_t server : placed) {
      if (loads->count(server) != 0) continue;
      const uint32_t to =
          BestPlace(shard, server, WorkersOf(*state), zones, *loads);
      if (to == 0) continue;
      MoveReplica(server, to, &shard);
      loads->at(to) += WeightOf(*state, shard);
    }
  }
}

Gain GainOf(const proto::StoredShard& shard, uint32_t from, uint32_t to,
            const Zones& zones, const std::map<uint32_t, int>& loads) {
  Gain gain;
  gain.zones = zones.Neighbours(from, shard.placed()) -
               zones.Neighbours(to, shard.placed(), from);
  gain.empty = gain.zones > 0 && !Contains(shard.members(), from);
  gain.load = loads.at(from) - loads.at(to);
  return gain;
}

// Moves the replica that gains most. Returns false if none gains anything.
bool MoveOne(const Zones& zones, proto::StoredState* state,
             std::map<uint32_t, int>* loads) {
  proto::StoredShard* best = nullptr;
  uint32_t best_from = 0;
  uint32_t best_to = 0;
  // Between loads that differ by one, a move only exchanges them.
  Gain most = {.load = 1};
  for (proto::StoredShard& shard : *state->mutable_shards()) {
    for (const uint32_t from : shard.placed()) {
      if (loads->count(from) == 0) continue;
      const uint32_t to =
          BestPlace(shard, from, WorkersOf(*state), zones, *loads);
      if (to == 0) continue;
      Gain gain = GainOf(shard, from, to, zones, *loads);
      gain.load -= WeightOf(*state, shard) - 1;
      if (gain <= most) continue;
      most = gain;
      best = &shard;
      best_from = from;
      best_to = to;
    }
  }
  if (best == nullptr) return false;
  MoveReplica(best_from, best_to, best);
  loads->at(best_from) -= WeightOf(*state, *best);
  loads->at(best_to) += WeightOf(*state, *best);
  return true;
}

}  // namespace

std::map<uint32_t, int> Loads(const proto::StoredState& state) {
  std::map<uint32_t, int> loads;
  for (const proto::StoredServer& server : state.servers()) {
    if (server.plan() == proto::SERVER_IN_SERVICE) {
      loads[server.server_id()] = 0;
    }
  }
  for (const proto::StoredShard& shard : state.shards()) {
    for (const uint32_t server : shard.placed()) {
      const auto it = loads.find(server);
      if (it != loads.end()) it->second += WeightOf(state, shard);
    }
  }
  return loads;
}

void MoveReplica(uint32_t from, uint32_t to, proto::StoredShard* shard) {
  ServerList* placed = shard->mutable_placed();
  std::replace(placed->begin(), placed->end(), from, to);
}

void Balance(proto::StoredState* state) {
  const Zones zones(*state);
  std::map<uint32_t, int> loads = Loads(*state);
  Evacuate(zones, state, &loads);
  while (MoveOne(zones, state, &loads)) {
  }
}

void BalanceIfPossible(proto::StoredState* state) {
  if (state->replicas() < kMaxReplicas) Balance(state);
}

uint32_t BetterPlace(const proto::StoredState& state,
                     const proto::StoredShard& shard, uint32_t server) {
  const Zones zones(state);
  const int neighbours = zones.Neighbours(server, shard.placed());
  if (neighbours == 0) return 0;
  const uint32_t best =
      BestPlace(shard, server, WorkersOf(state), zones, Loads(state));
  const bool is_better =
      best != 0 && zones.Neighbours(best, shard.placed(), server) < neighbours;
  return is_better ? best : 0;
}

}  // namespace whale::control
