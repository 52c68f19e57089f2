#include "control/core/plan/stand_ins.h"

#include <algorithm>
#include <utility>

#include "common/planted_bug.h"
#include "control/core/hand_over.h"
#include "control/core/membership.h"
#include "control/core/server_list.h"

namespace whale::control {
namespace {

bool IsOutgoing(const proto::StoredShard& shard, uint32_t server) {
  return Contains(shard.outgoing(), server) && AwaitsPlaced(shard);
}

}  // namespace

bool HasEverCome(const proto::StoredState& state, uint32_t id) {
  return std::ranges::any_of(state.servers(), [id](const auto& server) {
    return server.server_id() == id && !server.pool_uuid().empty();
  });
}

bool AwaitsPlaced(const proto::StoredShard& shard) {
  return std::ranges::any_of(shard.placed(), [&](uint32_t server) {
    return !Contains(shard.members(), server);
  });
}

void UpdateOutgoing(const proto::StoredShard& before,
                    proto::StoredShard* next) {
  ServerList outgoing;
  const auto add = [&](const ServerList& servers) {
    for (const uint32_t server : servers) {
      if (!Contains(next->placed(), server) && !Contains(outgoing, server)) {
        outgoing.Add(server);
      }
    }
  };
  if (AwaitsPlaced(*next) && !Planted("plan-drops-replica")) {
    // Those that had the log most recently come first.
    add(before.members());
    if (AwaitsPlaced(before)) add(before.outgoing());
    add(before.placed());
  }
  *next->mutable_outgoing() = std::move(outgoing);
}

bool IsNeeded(const proto::StoredState& state, uint32_t server) {
  return std::ranges::any_of(state.shards(), [&](const auto& shard) {
    return Contains(shard.members(), server) ||
           Contains(shard.reserved_members(), server) ||
           Contains(shard.placed(), server) ||
           Contains(shard.missing_at(), server) ||
           (IsOutgoing(shard, server) && HasEverCome(state, server));
  });
}

std::vector<uint32_t> Learners(const ShardView& view) {
  const proto::StoredShard& stored = view.stored();
  std::vector<uint32_t> learners;
  for (const uint32_t server : stored.placed()) {
    if (!view.IsMember(server)) learners.push_back(server);
  }
  if (learners.empty()) return learners;
  int missing = stored.placed_size() - stored.members_size();
  for (const uint32_t server : stored.outgoing()) {
    if (missing <= 0) break;
    if (view.IsMember(server) || view.IsPlaced(server) ||
        IsStopping(view.cluster, server) || !IsFit(view, server)) {
      continue;
    }
    learners.push_back(server);
    --missing;
  }
  return learners;
}

bool IsLearner(const ShardView& view, uint32_t server) {
  if (view.IsMember(server)) return false;
  return view.IsPlaced(server) || (Contains(view.stored().outgoing(), server) &&
                                   Contains(Learners(view), server));
}

}  // namespace whale::control
