// Reads the keys of one shard from several pools, of which none need be intact.
//
// The newest intact record of each key counts, whichever pool has it.
// Corruption in different places therefore loses nothing.
//
// Thread-safety: as PoolView::Walk.
#ifndef WHALE_TOOLS_POOL_SALVAGE_H_
#define WHALE_TOOLS_POOL_SALVAGE_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "logstore/record.h"
#include "tools/pool/view.h"

namespace whale::tools {

// The PoolViews own all records and keys.
struct SalvagedShard {
  // The newest record of each key that exists, in no useful order.
  std::vector<const logstore::RecordHeader*> records;
  // Likewise for the keys that splits have moved to other shards. Empty unless
  // all these logs have left the shard, and so may be from before a split.
  std::vector<const logstore::RecordHeader*> moved;
  // What the shard's clock shows now. No key of these lists has expired by it.
  uint64_t time_ms = 0;
  // Committed values that no replica ever got, and that still count.
  size_t missing_values = 0;
  // Places of the log that no pool has intact, as text. Their keys are unknown:
  // `records` may lack them, or have older values.
  std::vector<std::string> lost;
  // Keys that some pools lack. Either these pools lost the put, or the others
  // lost a delete. The majority has decided, and a tie keeps the key.
  std::vector<std::string_view> disputed;
  bool has_corruption = false;  // in any pool
  // Not 0: under `--syncs majority`, these pools may all be missing the last
  // acknowledged writes. It takes this many intact pools to rule that out.
  uint32_t pools_needed = 0;
};

// Keys expire as if the servers started at `wall_ms`: the shard's clock keeps
// the lag behind the wall clock that its last time record has. Errors:
// kNotFound (no pool has the shard), kDataLoss (no pool has its state).
absl::StatusOr<SalvagedShard> SalvageShard(
    std::span<const PoolView* const> pools, ShardId shard, uint64_t wall_ms);

// How far the cluster's splits were. Shards from `kept` on have no keys of
// their own yet. REQUIRES: there is a pool.
ShardCounts NewestCounts(std::span<const PoolView* const> pools);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_POOL_SALVAGE_H_
