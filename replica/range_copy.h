// The records of a range of hashes on their way from the parent of a split to
// its child (control/core/split/README.md).
//
// The copy has two parts, which take turns. *Keys*: lost values, and the newest
// record of each key if that is below the LSN at which the copy began. *Run*:
// all changes from that LSN on. A position is valid at every replica.
//
// Thread-safety: pure functions.
#ifndef WHALE_REPLICA_RANGE_COPY_H_
#define WHALE_REPLICA_RANGE_COPY_H_

#include <cstddef>
#include <optional>
#include <span>

#include "common/hash_range.h"
#include "common/ids.h"
#include "proto/peer_messages.h"
#include "replica/replica_state.h"

namespace whale::replica {

struct RangeOrder {
  HashRange range;
  Lsn until;  // of the run; all below it is applied, and replicated
  enum class Keys { kFirst, kLast, kNone, kOnly } keys = Keys::kLast;
  size_t scale = 1;  // a far child gets so many times as much at once
};

struct FilledRange {
  size_t bytes = 0;
  bool is_gone = false;        // the run has no intact record at the position
  std::optional<Lsn> corrupt;  // a record of the index, which stops the copy
};

// Writes whole records into `buffer`, from `*at` on, and moves `*at` after
// them. They are puts, deletes, relocated and lost records, in no order.
// REQUIRES: no value is missing; `buffer` has room for the largest record.
FilledRange FillRange(const ReplicaState& state, const RangeOrder& order,
                      wire::RangePosition* at, std::span<std::byte> buffer);

}  // namespace whale::replica

#endif  // WHALE_REPLICA_RANGE_COPY_H_
