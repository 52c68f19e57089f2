// The cluster's loss mark: a number that grows when acknowledged writes may
// have been lost, and only then (protocol, section 8, "The loss mark").
//
// Volumes store it, and report data loss once it is higher. Clients of all
// releases compute it as the sum of the map's `lost_epoch`s. Servers keep it
// for a recovery of the store: in memory, and from version 13 on in their
// pools.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_RECOVERY_LOSS_MARK_H_
#define WHALE_CONTROL_CORE_RECOVERY_LOSS_MARK_H_

#include <cstdint>
#include <span>

#include "control/core/state_writer.h"
#include "proto/control.pb.h"

namespace whale::control {

// Without some pools, a recovery skips so many epochs: those may know more.
inline constexpr uint64_t kEpochsSkipped = 1'000'000;

// Returns false for ranges that only keep old logs or versions out.
inline bool IsLoss(const proto::LostWrites& writes) {
  return writes.begin() != writes.end() && !writes.only_skipped();
}

uint64_t LossMarkOf(const proto::StoredState& state);

// Sets the `lost_epoch`s.
void AddLossMark(const proto::StoredState& state, proto::ClusterMap* map);

// Raises the mark if the server knows a higher one, or has come back with
// committed writes that the shard has continued without.
void NoteLosses(const proto::ServerReport& report, StateWriter* state);

// For a recovery: the mark before it.
struct RecoveredMark {
  uint64_t mark = 0;
  // False: no server remembers it, and `mark` is an upper bound as far as the
  // pools show losses.
  bool is_exact = true;
};
// `old`: the old store, or empty. `pools`: the reports of the servers.
RecoveredMark RecoverMark(const proto::StoredState& old,
                          std::span<const proto::ServerReport* const> pools);

// Raises the mark to `mark`, if it is lower.
void RaiseLossMark(uint64_t mark, proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_LOSS_MARK_H_
