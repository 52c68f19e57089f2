// The moves that would relieve a hot server.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_LOAD_MOVES_H_
#define WHALE_CONTROL_CORE_PLAN_LOAD_MOVES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/plan/load_rates.h"
#include "proto/stored.pb.h"

namespace whale::control {

struct LoadMove {
  uint32_t shard = 0;
  uint32_t from = 0;
  uint32_t to = 0;
  bool moves_replica = false;  // else `to` is a member, and is to lead
  double predicted = 0;        // the higher load of both servers afterwards
};

// Those that lower the higher load by a tenth: moves of primaries before those
// of replicas, and the best first.
std::vector<LoadMove> MovesFrom(uint32_t hot, const LoadRates& rates,
                                const proto::StoredState& state);

// Also chooses the present primaries of all other shards that are balanced by
// load. Otherwise spreading by count would fill the gap with one of them.
// Errors: as PlanMoveShard.
absl::StatusOr<std::string> PlanLoadMove(const LoadMove& move,
                                         proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_LOAD_MOVES_H_
