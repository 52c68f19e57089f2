// The cluster's loss mark: a number that grows when acknowledged writes may
// have been lost, and only then (protocol, section 8, "The loss mark").
//
// Volumes store it, and report data loss once it is higher. Clients compute
// it as the sum of the map's `lost_epoch`s. Servers keep it in their pools, for
// a recovery of the store. Pools below version 13 have none.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_LOSS_MARK_H_
#define WHALE_CONTROL_CORE_STATE_LOSS_MARK_H_

#include <cstdint>

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Without some pools, a recovery skips so many epochs: those may know more.
inline constexpr uint64_t kEpochsSkipped = 1'000'000;

// For an operator, before the consent to a step that raises the mark.
inline constexpr char kVolumesAfterLoss[] =
    "All volumes report data loss afterwards, and no longer open. `whale "
    "volume "
    "export NAME FILE --accept-loss` saves what they have, which may be torn, "
    "and `whale volume import NAME FILE --replace` brings them back";

// Returns false for ranges that only keep old logs or versions out.
inline bool IsLoss(const proto::LostWrites& writes) {
  return writes.begin() != writes.end() && !writes.only_skipped();
}

uint64_t LossMarkOf(const proto::StoredState& state);

// Sets the `lost_epoch`s.
void AddLossMark(const proto::StoredState& state, proto::ClusterMap* map);

// Raises the mark to `mark`, if it is lower.
void RaiseLossMark(uint64_t mark, proto::StoredState* state);

// The newest epoch in which the shard has lost writes; 0: it has lost none.
uint64_t LostEpochOf(const proto::StoredShard& shard);

// What the child of a split loses before it takes over, it copies again.
int ShardsWithKeys(const proto::StoredState& state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_LOSS_MARK_H_
