// Decides whether the primary's log may grow now, and else what a write waits
// for: the window, a learner, a segment at every replica, or space in the
// fullest pool.
//
// Thread-safety: none. Ownership: all that it is given outlives it.
#ifndef WHALE_PRIMARY_ADMISSION_H_
#define WHALE_PRIMARY_ADMISSION_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "common/ids.h"
#include "primary/ordering_effects.h"
#include "primary/wait_reason.h"
#include "replica/replica_state.h"

namespace whale::primary {

class Admission {
 public:
  // Bytes that live records may still take up in the fullest pool. `counted`:
  // records below it were live or dead when this was measured. Deletes need no
  // room: a tombstone takes the place of a record, and is dropped later.
  struct Room {
    Lsn counted;
    uint64_t for_puts = UINT64_MAX;
    // For puts that are no longer than the live record that they replace.
    uint64_t for_replacements = 0;
    bool may_grow = false;  // cleaning may make room soon, so writes wait
  };

  Admission(replica::ReplicaState* state, const OrderingOptions& options);

  // The short path of HasRoom and Admit, for a record that ends in the current
  // segment of `log`. It changes nothing.
  bool TakesAtOnce(const logstore::Log& log, uint64_t bytes) const {
    const Lsn end = log.end();
    return end - room_.counted + bytes <= room_.for_puts &&
           end - replicated_ < options_.window_bytes && end < end_limit_ &&
           log.SegmentOf(end) <= writable_segment_;
  }
  // Returns true if the log can take the record now.
  bool Admit(uint64_t record_bytes);
  // Returns false if a put of `record_bytes` may not fit beside live data and
  // what was ordered since that was measured.
  bool HasRoom(uint64_t record_bytes);
  // For a put that adds no live data.
  bool HasRoomToReplace();
  // Fills the log up to the first version that was never used. Returns false if
  // it must go on later.
  bool SkipUsedVersions();
  void WaitFor(WaitReason reason) { waits_for_ = reason; }
  std::optional<WaitReason> waits_for() const { return waits_for_; }
  uint64_t WindowBytes() const { return state_->log.end() - replicated_; }
  const Room& room() const { return room_; }
  // Largest segment number that all replicas have.
  void set_writable_segment(uint64_t number) { writable_segment_ = number; }
  void set_room(const Room& room) {
    room_ = room;
    if (large_end_ > room.counted) ReserveForGaps(large_end_ - room.counted);
  }
  // Writes wait while the log ends at or after `limit`, as for a full window.
  void set_end_limit(Lsn limit) { end_limit_ = limit; }
  void set_replicated(Lsn replicated) { replicated_ = replicated; }

 private:
  void ReserveForGaps(uint64_t bytes) {
    room_.for_puts -= std::min(room_.for_puts, bytes);
  }
  bool IsWindowFull() const {
    return WindowBytes() >= options_.window_bytes ||
           state_->log.end() >= end_limit_;
  }

  replica::ReplicaState* const state_;
  const OrderingOptions options_;

  // Set by each check that fails. None: the pool is full, so waiting is futile.
  std::optional<WaitReason> waits_for_;
  uint64_t writable_segment_ = 0;
  Room room_;
  // The end of the last large record. With their gaps, large records may take
  // twice their bytes, so the uncounted log up to here counts twice.
  Lsn large_end_;
  Lsn replicated_;
  Lsn end_limit_ = kMaxLsn;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ADMISSION_H_
