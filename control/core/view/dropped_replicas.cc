#include "control/core/view/dropped_replicas.h"

#include <algorithm>

#include "control/core/state/shard_plan.h"
#include "control/core/state/workers.h"

namespace whale::control {

bool HasReplica(const ClusterView& cluster, const proto::StoredShard& shard,
                uint32_t server) {
  const proto::ShardReport* own =
      cluster.registry.FindShard(server, shard.shard());
  return Contains(shard.members(), server) ||
         (own != nullptr && own->epoch() != 0) ||
         (Contains(shard.outgoing(), server) &&
          HasEverCome(cluster.wanted, server));
}

uint32_t ServerWithDroppedReplica(const ClusterView& cluster,
                                  const proto::StoredShard& shard) {
  for (const proto::StoredServer& server : cluster.wanted.servers()) {
    const uint32_t id = server.server_id();
    if (Contains(shard.placed(), id) || !HasEverCome(server) ||
        !CanHold(cluster.wanted, id, shard.shard()))
      continue;
    if (!cluster.IsPresent(id) || HasReplica(cluster, shard, id)) return id;
  }
  return 0;
}

bool MayLowerReplicas(const ClusterView& cluster, uint32_t server) {
  const ServerState* state = cluster.registry.Find(server);
  return state != nullptr &&
         state->report.pool_replicas() > cluster.stored.replicas() &&
         std::ranges::all_of(cluster.stored.shards(), [&](const auto& shard) {
           // A change may admit a server that was dropped after it began.
           return shard.reserved_epoch() == 0 && !AwaitsPlaced(shard) &&
                  ServerWithDroppedReplica(cluster, shard) == 0;
         });
}

}  // namespace whale::control
