// Logs at servers on which their shard is not placed any more.
//
// They miss later writes. While one may exist, pools keep the higher number of
// replicas, so that outdated logs cannot pass for all (proto/pool_replicas.h).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_VIEW_DROPPED_REPLICAS_H_
#define WHALE_CONTROL_CORE_VIEW_DROPPED_REPLICAS_H_

#include <cstdint>

#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns true if the server is known to have a log of the shard, or stands in.
bool HasReplica(const ClusterView& cluster, const proto::StoredShard& shard,
                uint32_t server);

// Returns a server that may have such a log, or 0. Any unreachable one may.
uint32_t ServerWithDroppedReplica(const ClusterView& cluster,
                                  const proto::StoredShard& shard);

// Returns true if the server's pool has a higher number than it needs.
bool MayLowerReplicas(const ClusterView& cluster, uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_DROPPED_REPLICAS_H_
