#include "sim/checkers/stored_value.h"

#include "common/hash.h"
#include "logstore/log.h"
#include "logstore/recovery.h"

namespace whale::checkers {

std::optional<std::string> StoredValue(logstore::Pool* pool, ShardId shard,
                                       uint64_t key_hash, uint64_t version) {
  std::optional<std::string> value;
  const auto take = [&](const logstore::RecordHeader& record) {
    if (logstore::IsKeyed(record) && logstore::VersionOf(record) == version &&
        HashKey(logstore::KeyOf(record)) == key_hash) {
      value = logstore::ValueOf(record);
    }
  };
  const auto state = pool->LoadState(shard);
  if (!state.ok()) return std::nullopt;
  logstore::Log log(pool, shard);
  logstore::SettledLog settled(pool, shard);
  for (const auto& segment : log.RaiseFloor(state->floor)) {
    settled.AddSegment(segment);
  }
  settled.LoadGathered();
  logstore::VisitSettled(&settled, take);
  Lsn lsn = log.begin();
  while (log.Check(lsn, state->history) == logstore::Log::Validity::kValid) {
    const logstore::RecordHeader& record = log.HeaderAt(lsn);
    take(record);
    logstore::ForEachMember(record, take);
    lsn = log.After(lsn, logstore::RecordBytes(record));
  }
  return value;
}

}  // namespace whale::checkers
