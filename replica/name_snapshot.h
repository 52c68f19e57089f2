// The snapshot of the names of all keys with a prefix.
//
// A shard has too many keys for one turn, so each page continues a walk of the
// index. The walk takes only records that are older than the snapshot. If such
// a record is replaced or expires before the walk has reached it, its name is
// taken at that moment. So each key comes once, and the memory never exceeds
// that of the result, however much is written meanwhile.
//
// Thread-safety: none. Ownership: the shard's state outlives it.
#ifndef WHALE_REPLICA_NAME_SNAPSHOT_H_
#define WHALE_REPLICA_NAME_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "logstore/index.h"
#include "logstore/record.h"
#include "replica/replica_state.h"
#include "replica/snapshot.h"

namespace whale::replica {

class NameSnapshot final : public Snapshot {
 public:
  // It has the keys that are committed now. REQUIRES: all of them are applied,
  // and no value is missing.
  NameSnapshot(ReplicaState* state, std::string_view prefix,
               bool with_reserved);
  ~NameSnapshot() override;

  // The index had this record for its key, which has `hash`. The record has
  // just been replaced, or is about to be marked as expired.
  void OnGone(uint64_t hash, const logstore::RecordHeader& record);

  std::optional<uint64_t> Read(uint64_t offset, size_t max_bytes,
                               std::string* page) override;
  uint64_t held_bytes() const override;

 private:
  void AddIfItExisted(const logstore::RecordHeader& record);

  ReplicaState* const state_;
  const std::string prefix_;
  const bool with_reserved_;
  const Lsn watermark_;
  const uint64_t time_ms_;
  logstore::Index::Cursor cursor_;
  std::string names_;
  uint64_t begin_ = 0;  // the offset of `names_`
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_NAME_SNAPSHOT_H_
