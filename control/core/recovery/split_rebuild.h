// The part of a store that is about splits: checked against the pools, and
// rebuilt from them (rebuild.h).
//
// Each pool stores the ShardCounts of its newest directive. Counts only grow,
// and are told only once they are stored, so the highest of each counts.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_RECOVERY_SPLIT_REBUILD_H_
#define WHALE_CONTROL_CORE_RECOVERY_SPLIT_REBUILD_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns what the report knows of splits that `state` does not; or none.
std::optional<std::string> NewerSplit(const proto::ServerReport& report,
                                      const proto::StoredState& state);

// Sets the number of shards, and what belongs to it. A split that was in its
// copy is canceled; a later one continues with an empty child. `old`: the
// outdated store, which may be empty. REQUIRES: `pools` is not.
void RebuildSplits(const proto::StoredState& old,
                   std::span<const proto::ServerReport* const> pools,
                   proto::StoredState* state);

// Adds a handover for each split of `parent` of which `state` has none: the one
// that a running server remembers, or else one that tells readers of changes
// that they may have missed the split. `end`: of the parent's log.
void AddLostHandovers(uint32_t parent, uint64_t end,
                      std::span<const proto::ServerReport* const> pools,
                      proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_SPLIT_REBUILD_H_
