// Settled records on their way to a learner (protocol, section 10).
//
// The source gives what it needs itself of the records below an LSN: a note of
// each session, answers, missing and lost records, then the newest record of
// each key. Keys come in an order that their hashes decide, so a copy can go on
// at another source. Records at or above that LSN come with the run.
//
// Thread-safety: pure functions.
#ifndef WHALE_REPLICA_SETTLED_COPY_H_
#define WHALE_REPLICA_SETTLED_COPY_H_

#include <cstddef>
#include <cstdint>
#include <span>

#include "common/ids.h"
#include "proto/peer_messages.h"
#include "replica/replica_state.h"

namespace whale::replica {

// Writes whole records into `buffer`, from `*at` on, and moves `*at` behind
// them. Returns how many bytes they take up: 0 does not mean that all is
// copied, at the end `at->part` is kCopyEnd. REQUIRES: `buffer` has room for
// the largest record, which may be longer than `max_bytes`.
size_t FillCopy(const ReplicaState& state, Lsn below, wire::CopyPosition* at,
                std::span<std::byte> buffer,
                size_t max_bytes = wire::ChunkRequest::kUnitBytes);

enum class CopyResult : uint8_t {
  kTaken,    // durable only after FinishCopy
  kDamaged,  // nothing was taken
  kNoRoom,   // only the cleaner's slots are free: try the same records later
};
// Takes the records that FillCopy has written. `state` is that of a learner
// whose run begins at the LSN below which they lie.
CopyResult TakeCopy(std::span<const std::byte> records, ReplicaState* state);
// All records are taken. They become durable before anything that is stored
// later. A restart before that discards the whole copy anyway.
void FinishCopy(ReplicaState* state);

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SETTLED_COPY_H_
