// Which server leads which shard: primaries are spread evenly again after
// servers have come and gone.
//
// Thread-safety: none; part of the core.
#ifndef WHALE_CONTROL_CORE_PLAN_PLACEMENT_H_
#define WHALE_CONTROL_CORE_PLAN_PLACEMENT_H_

#include <cstdint>
#include <vector>

#include "control/core/view/health_state.h"
#include "proto/stored.pb.h"

namespace whale::control {

struct Move {
  uint32_t shard = 0;
  uint32_t to = 0;  // a member that should lead it
  bool operator==(const Move&) const = default;
};

// The changes of primaries, at most one for each shard, that spread primaries
// evenly over the servers or, with `primaries_on` not 0, bring them to that
// server; none: they are where they should be. A primary that was chosen by
// load (load_balancer.h) leads regardless of the counts. Servers in maintenance
// lose their primaries, also those of fixed chains.
std::vector<Move> MovesToSpread(const proto::StoredState& stored,
                                uint32_t primaries_on);

// Moves primaries in rounds, with pauses: a change costs the clients of its
// shard a moment.
class PrimaryMover {
 public:
  // The moves to make now. A round begins a pause of `pause_ns`, or a longer
  // one if it repeats a move that did not succeed. A server's replicas catch up
  // one by one, so during the pause more shards may follow to its servers.
  std::vector<Move> Next(const proto::StoredState& stored,
                         uint32_t primaries_on, int64_t pause_ns,
                         int64_t now_ns);

 private:
  bool ContinuesRound(const Move& move) const;

  std::vector<Move> round_;
  uint64_t revision_ = 0;  // of the stored state at the last look
  Pause pause_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_PLACEMENT_H_
