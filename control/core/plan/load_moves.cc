#include "control/core/plan/load_moves.h"

#include <algorithm>
#include <utility>

#include "common/status_macros.h"
#include "control/core/plan/plans.h"
#include "control/core/state/maintenance.h"

namespace whale::control {
namespace {

constexpr double kMaxLoadAfterMove = 0.9;  // of the hot server's

}  // namespace

std::vector<LoadMove> MovesFrom(uint32_t hot, const LoadRates& rates,
                                const proto::StoredState& state) {
  std::vector<LoadMove> moves;
  const ServerRate& from = rates.at(hot);
  for (const auto& [number, part] : from.shards) {
    const proto::StoredShard& shard = state.shards(static_cast<int>(number));
    if (!shard.policy().balances_load() || !shard.fixed_chain().empty()) {
      continue;
    }
    for (const auto& [id, to] : rates) {
      const bool is_member = to.shards.contains(number);
      if (id == hot || (is_member && shard.members(0) != hot) ||
          IsInMaintenance(state, id))
        continue;
      // Two members exchange their roles.
      const double moved = part - (is_member ? to.shards.at(number) : 0);
      const double predicted = std::max(from.busy - moved, to.busy + moved);
      if (predicted > kMaxLoadAfterMove * from.busy) continue;
      moves.push_back({number, hot, id, !is_member, predicted});
    }
  }
  std::ranges::stable_sort(moves, {}, [](const LoadMove& move) {
    return std::pair(move.moves_replica, move.predicted);
  });
  return moves;
}

absl::StatusOr<std::string> PlanLoadMove(const LoadMove& move,
                                         proto::StoredState* state) {
  if (move.moves_replica) {
    proto::MoveShardRequest request;
    request.set_shard(move.shard);
    request.set_from_server_id(move.from);
    request.set_to_server_id(move.to);
    WHALE_RETURN_IF_ERROR(PlanMoveShard(request, state).status());
  }
  for (proto::StoredShard& shard : *state->mutable_shards()) {
    if (!shard.policy().balances_load()) continue;
    const uint32_t primary = shard.members(0);
    const bool moves = shard.shard() == move.shard && primary == move.from;
    shard.set_chosen_primary(moves ? move.to : primary);
  }
  return "";
}

}  // namespace whale::control
