// The commands that lead on from states in which the cluster waits for a
// person, as warnings of the status.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_WAYS_OUT_H_
#define WHALE_CONTROL_CORE_STATUS_WAYS_OUT_H_

#include <vector>

#include "control/core/change/shard_machine.h"
#include "proto/control.pb.h"

namespace whale::control {

// For shards that cannot continue, and for servers that stay away. Also adds
// `stuck_shards`.
void AddWaysOut(const ClusterView& cluster,
                const std::vector<ShardMachine>& shards,
                proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_WAYS_OUT_H_
