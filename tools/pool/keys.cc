#include "tools/pool/keys.h"

#include <algorithm>

#include "common/status_macros.h"
#include "logstore/index.h"
#include "logstore/missing.h"
#include "replica/missing_values.h"

namespace whale::tools {

absl::StatusOr<ShardKeys> ReadShardKeys(const PoolView& pool, ShardId shard,
                                        Lsn committed, uint64_t now_ms) {
  logstore::Index newest(pool.base());
  replica::MissingValues missing;
  const auto take = [&](Lsn lsn, const logstore::RecordHeader& record) {
    if (lsn >= committed) return;
    if (logstore::IsKeyed(record)) {
      newest.Apply(logstore::KeyHashOf(record), &record);
    } else if (record.type == logstore::RecordType::kMissing) {
      missing.OnMissing(record);
    } else if (record.type == logstore::RecordType::kLost) {
      missing.OnLost(record);
    }
  };
  ShardKeys keys;
  WHALE_ASSIGN_OR_RETURN(keys.view, pool.Walk(shard, take));

  // Settled records come in any order, so keys are judged after the walk.
  const uint64_t time_ms = std::max(now_ms, keys.view.time_ms);
  newest.ForEach([&](const logstore::RecordHeader& record) {
    const uint64_t hash = logstore::KeyHashOf(record);
    missing.OnKeyed(hash, record);
    const bool is_hidden =
        missing.Hiding(hash, record.key_bytes, logstore::VersionOf(record)) !=
        nullptr;
    if (is_hidden || !pool.Keeps(pool.shard_counts(), shard, record) ||
        logstore::IsTombstone(record) ||
        logstore::HasExpired(record, time_ms)) {
      return;
    }
    keys.records.push_back(&record);
  });
  missing.Expire(time_ms);
  keys.missing_values = missing.missing_count();
  return keys;
}

}  // namespace whale::tools
