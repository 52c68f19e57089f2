#include "tools/commands/dump_pools.h"

#include <algorithm>
#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "common/cluster_clock.h"
#include "common/status_macros.h"
#include "tools/pool/keys.h"
#include "tools/pool/view.h"

namespace whale::tools {
namespace {

// Keys that have expired by `now_ms` are absent.
absl::StatusOr<ShardKeys> CollectShard(const PoolView& pool, ShardId shard,
                                       uint64_t now_ms) {
  WHALE_ASSIGN_OR_RETURN(
      const ShardView state,
      pool.Walk(shard, [](Lsn, const logstore::RecordHeader&) {}));
  if (state.damaged_places() > 0) {
    return absl::DataLossError(absl::StrCat(
        pool.path(), ": the log of shard ", shard.value(),
        " is damaged; give another server's pool (whale log verify says "
        "more)"));
  }
  for (const logstore::Hole& hole : state.walk.holes) {
    if (hole.lsn >= state.committed) continue;
    return absl::UnavailableError(
        absl::StrCat(pool.path(), ": values of shard ", shard.value(),
                     " had not come yet, the first at LSN ", hole.lsn.value(),
                     "; give its primary's pool"));
  }
  WHALE_ASSIGN_OR_RETURN(ShardKeys keys,
                         ReadShardKeys(pool, shard, state.committed, now_ms));
  if (keys.missing_values > 0) {
    return absl::UnavailableError(absl::StrCat(
        keys.missing_values, " values of shard ", shard.value(),
        " are not in this pool, nor in others of its configuration; bring the "
        "servers that have them back, or see whale admin declare-lost"));
  }
  return keys;
}

// Which pool knows the most committed records of a shard; nullptr: none has it.
absl::StatusOr<const PoolView*> BestPool(
    const std::vector<std::unique_ptr<PoolView>>& pools, ShardId shard) {
  const PoolView* best = nullptr;
  Lsn most;
  for (const auto& pool : pools) {
    WHALE_ASSIGN_OR_RETURN(
        const ShardView view,
        pool->Walk(shard, [](Lsn, const logstore::RecordHeader&) {}));
    // A copy that is not finished lacks records.
    if (view.state.epoch == Epoch() || view.state.incomplete) continue;
    if (best == nullptr || view.committed > most) {
      best = pool.get();
      most = view.committed;
    }
  }
  return best;
}

// The cluster's time by this machine's clock.
uint64_t ClusterTimeNow() {
  return static_cast<uint64_t>(std::max<int64_t>(
      absl::ToUnixMillis(absl::Now()) - kClusterTimeBeginsMs, 0));
}

}  // namespace

absl::Status DumpPools(const std::vector<std::string>& paths,
                       RecordWriter* output) {
  std::vector<std::unique_ptr<PoolView>> pools;
  for (const std::string& path : paths) {
    WHALE_ASSIGN_OR_RETURN(auto pool, PoolView::Open(path));
    pools.push_back(std::move(pool));
  }
  const uint64_t now_ms = ClusterTimeNow();
  for (uint32_t i = 0; i < pools[0]->geometry().shard_count; ++i) {
    const ShardId shard(static_cast<uint16_t>(i));
    WHALE_ASSIGN_OR_RETURN(const PoolView* pool, BestPool(pools, shard));
    if (pool == nullptr) {
      return absl::NotFoundError(
          absl::StrCat("shard ", i,
                       " is in none of these pools; give those of "
                       "all servers"));
    }
    WHALE_ASSIGN_OR_RETURN(const ShardKeys keys,
                           CollectShard(*pool, shard, now_ms));
    for (const logstore::RecordHeader* header : keys.records) {
      const uint64_t expiry = logstore::ExpiryOf(*header);
      WHALE_RETURN_IF_ERROR(output->Write(KeyOf(*header), ValueOf(*header),
                                          expiry == 0 ? 0 : expiry - now_ms));
    }
  }
  return absl::OkStatus();
}

}  // namespace whale::tools
