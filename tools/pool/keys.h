// The keys of one shard in a pool, as a server would serve them.
#ifndef WHALE_TOOLS_POOL_KEYS_H_
#define WHALE_TOOLS_POOL_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "common/ids.h"
#include "logstore/record.h"
#include "tools/pool/view.h"

namespace whale::tools {

struct ShardKeys {
  ShardView view;
  // The newest record of each key that exists, in no useful order. The
  // PoolView owns the records.
  std::vector<const logstore::RecordHeader*> records;
  // Excludes values that were replaced, were given up or have expired.
  size_t missing_values = 0;
};

// Reads the records below `committed`. Keys expire by the shard's time, or by
// `now_ms` (cluster time) if that is later. Errors and thread-safety: as
// PoolView::Walk.
absl::StatusOr<ShardKeys> ReadShardKeys(const PoolView& pool, ShardId shard,
                                        Lsn committed, uint64_t now_ms = 0);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_POOL_KEYS_H_
