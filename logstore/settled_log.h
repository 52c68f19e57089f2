// The settled records of one shard on this server: those below the floor, in a
// set of slots whose order means nothing (replica/README.md, section
// 10).
//
// There are two kinds of slots: segments that the floor has passed, and slots
// into which records were copied one by one. A record keeps all of its bytes
// when it is copied, its LSN too.
//
// Thread-safety: none. Ownership: the pool outlives it; records stay where they
// are until their slot is retired. Durability: see each function.
#ifndef WHALE_LOGSTORE_SETTLED_LOG_H_
#define WHALE_LOGSTORE_SETTLED_LOG_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "logstore/pool.h"
#include "logstore/record.h"
#include "pmem/background.h"

namespace whale::logstore {

// Does what SettledLog::RecordAt does, for any slot whose records are `bytes`.
const RecordHeader* RecordIn(std::span<const std::byte> bytes, uint64_t offset,
                             bool* damaged);

class SettledLog {
 public:
  struct Slot {
    uint32_t slot = 0;
    uint64_t bytes = 0;  // from the slot's start, that hold records
    // Every record in the slot that is not newest of its key was superseded by
    // one at or above this LSN, or is marked as dead.
    Lsn clean_since;
    Lsn newest;  // no record in the slot has a larger LSN
  };

  SettledLog(Pool* pool, ShardId shard);

  // The floor has passed this segment.
  void AddSegment(const SegmentInfo& segment);
  // After a restart: finds the slots with copies. When they have been read,
  // ReopenSlot goes on filling one of them, the first. So if a record is there
  // twice, the newest copy counts. The slot that was being emptied has no more
  // live records than before.
  void LoadGathered();
  void ReopenSlot();

  // Appends a copy of a record whose key and value follow it; `applied`: the
  // applied watermark. Returns the copy, or nullptr if it would leave fewer
  // free slots than `spared`. Sets `damaged` if the record does not have its
  // checksum. The copy is durable, and found by a restart, once Publish has
  // returned.
  const RecordHeader* Append(const RecordHeader& record, Lsn applied,
                             bool* damaged, uint32_t spared = 0);
  // Starts writing the copies back, so that Publish has little left to write.
  // It closes no group of a disk, and promises nothing.
  void StartWriting(pmem::Background kind);
  // Costs a disk three syncs, unless nothing is new. A slot that is full is
  // published by itself.
  void Publish();

  // Gives a slot back. It is not used again before RecycleRetired says so.
  // REQUIRES: all of its records that are needed have published copies.
  void Retire(uint32_t slot);

  // Slots with records; the one that is being filled is not among them.
  const std::vector<Slot>& slots() const { return slots_; }
  Slot* Find(uint32_t slot);
  // The least `clean_since` of all slots but `except`; kMaxLsn if there is
  // none.
  Lsn CleanSince(uint32_t except) const;

  // The record at `offset` of a slot whose first `bytes` hold records; nullptr
  // behind the last one, and where there should be one and is none: then
  // `*damaged` is true. Does not look at key and value.
  const RecordHeader* RecordAt(const Slot& slot, uint64_t offset,
                               bool* damaged) const {
    return RecordIn(BytesOf(slot), offset, damaged);
  }
  std::span<const std::byte> BytesOf(const Slot& slot) const {
    return {pool_->SlotBase(slot.slot), slot.bytes};
  }

 private:
  bool OpenSlot(Lsn applied, uint32_t spared);
  void CloseSlot();
  void WriteBack(const Slot& open);

  Pool* const pool_;
  const ShardId shard_;
  std::vector<Slot> slots_;
  std::optional<Slot> open_;
  uint64_t published_ = 0;     // bytes of the open slot
  uint64_t written_back_ = 0;  // the same; no fewer
  uint64_t uncounted_ = 0;     // bytes appended since StartWriting last counted
};

// Makes a settled record dead in its place: a restart passes over it. Durable
// once the domain has written back and fenced its first word.
void MarkDead(RecordHeader* record);

// Makes the record of an expired key a tombstone in its place. A restart may
// find the record as it was: that is the same, since the key has expired.
// REQUIRES: a put, or a relocated one; settled, and not a tombstone.
void MarkExpired(RecordHeader* record);
// Returns this tombstone without the value, in `room`, which has room for the
// longest key.
const RecordHeader* TombstoneOf(const RecordHeader& expired, std::byte* room);
inline constexpr size_t kMaxTombstoneBytes = RecordBytes(kMaxKeyBytes, 0);

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_SETTLED_LOG_H_
