// The status of the cluster, for operators. Decisions never depend on it.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_CLUSTER_STATUS_H_
#define WHALE_CONTROL_CORE_STATUS_CLUSTER_STATUS_H_

#include <vector>

#include "control/core/change/shard_machine.h"
#include "control/core/view/copy_progress.h"
#include "control/core/view/registry.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Adds the newest reports, their ages and what the cluster's memory survives.
void AddReports(const Registry& registry, int64_t now_ns,
                proto::ClusterStatus* status);

// Warns of servers that are away or unable, of damage, of shards that do not
// serve, and of options that do not fit the stored cluster. `stored`: null if
// there is no cluster yet. REQUIRES: the status has its map.
void AddWarnings(const Registry& registry, const ClusterOptions& options,
                 const proto::StoredState* stored, int64_t silence_ns,
                 int64_t now_ns, proto::ClusterStatus* status);

// Adds replicas that move or share a zone, values that are missing, and what
// keeps shards from having all replicas.
void AddShards(const ClusterView& cluster,
               const std::vector<ShardMachine>& shards,
               const CopyProgress& progress, proto::ClusterStatus* status);

// Adds the capacity, and one warning for all pools that are nearly full.
// REQUIRES: the status has its suspicions and shards.
void AddCapacity(const ClusterView& cluster, proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_CLUSTER_STATUS_H_
