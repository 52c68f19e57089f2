// A shard whose data an operator declares lost, so that it serves again, empty
// (protocol, section 8, "A lost shard").
//
// The new log begins far above the old one, so that no version repeats.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOST_SHARD_H_
#define WHALE_CONTROL_CORE_LOST_SHARD_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "control/core/shard_view.h"
#include "proto/control.pb.h"

namespace whale::control {

// More than a shard can have written that no coordinator has heard of: 16 TiB
// in segments of 8 MiB. A pool's table has room for 65,536 such gaps.
inline constexpr uint64_t kSegmentsSkipped = uint64_t{1} << 21;

// Returns true if the members are still to begin their empty logs.
inline bool IsBeingEmptied(const proto::StoredShard& shard) {
  return shard.empty_epoch() == shard.epoch();
}

// Returns true if all members are back with other pools, and no server that is
// there has any record of the shard.
bool HasLostAllPools(const ShardView& view);

// Returns true if the shard needs a change that cannot end as things are.
bool CannotContinue(const ShardView& view);

// Returns true if, in addition, it is complete at no running member. Only then
// does the status advise to discard its data.
bool HasNoCompletePool(const ShardView& view);

// Makes the members of `shard` begin empty logs at `start`, in `epoch`. Servers
// free their older logs, and versions from `first_lsn` to `lost_end` are lost.
// REQUIRES: `shard` has its members, and no history.
void BeginEmptyLogs(uint64_t epoch, uint64_t start, uint64_t first_lsn,
                    uint64_t lost_end, proto::StoredShard* shard);

// The configuration of the empty shard. Errors: kFailedPrecondition: it can
// continue, or may have data and not `discard_remains`; kUnavailable: a lease
// is not over yet.
absl::StatusOr<proto::StoredShard> EmptyShard(
    const ShardView& view, const proto::DeclareLostRequest& request);

// The next value of StoredShard::reached. It changes rarely.
uint64_t ReachedToStore(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOST_SHARD_H_
