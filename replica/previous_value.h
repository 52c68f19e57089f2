// Finds what a key had before its missing values, for `declare-lost
// --keep-previous` (protocol, section 8, "Previous values").
//
// A missing record replaces nothing in the index, so the cleaner keeps the
// record that it hides. This is one replica's opinion: the coordinator compares
// those of all members.
//
// Thread-safety: as the state.
#ifndef WHALE_REPLICA_PREVIOUS_VALUE_H_
#define WHALE_REPLICA_PREVIOUS_VALUE_H_

#include <cstdint>
#include <optional>

#include "logstore/record.h"
#include "replica/missing_values.h"
#include "replica/shard_data.h"

namespace whale::replica {

struct PreviousValue {
  // The key's newest record; null: there is none, so the key is unknown.
  const logstore::RecordHeader* record = nullptr;
  uint64_t version = 0;  // 0: the key was absent, or has expired
  bool may_be_of_volume = false;
};

// Returns nothing if it is uncertain, or the cluster cannot store it.
// REQUIRES: `value` is one of MissingValues::ForEachMissing.
std::optional<PreviousValue> FindPrevious(const ShardData& state,
                                          const MissingValue& value);

}  // namespace whale::replica

#endif  // WHALE_REPLICA_PREVIOUS_VALUE_H_
