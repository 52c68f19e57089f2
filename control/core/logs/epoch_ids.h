// Gives new epochs their ids (logstore/lineage.h).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_EPOCH_IDS_H_
#define WHALE_CONTROL_CORE_LOGS_EPOCH_IDS_H_

#include "control/core/logs/cut.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// For the first configuration of a cluster.
void SetFirstEpochId(const proto::StoredState& state,
                     proto::StoredShard* first);

// REQUIRES: `next` has its epoch and its lost writes.
void SetNextEpochId(const ShardView& view, const Cut& cut,
                    proto::StoredShard* next);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_EPOCH_IDS_H_
