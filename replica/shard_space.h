// A shard's space on this server: how full it is, whether it needs cleaning,
// and the emptied slots that readers may still use.
//
// Thread-safety: none. Ownership: all that it is given outlives it.
#ifndef WHALE_REPLICA_SHARD_SPACE_H_
#define WHALE_REPLICA_SHARD_SPACE_H_

#include <cstdint>
#include <deque>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "replica/shard_data.h"

namespace whale::replica {

// Slots that each replica keeps for new records: the one being written and
// those granted ahead of it.
inline constexpr uint32_t kWriteSlots = 3;

// Up to this fullness (ShardSpace::fullness), a shard gives slots to others.
inline constexpr uint32_t kMostToSpare = 850;

// From this fullness on, puts are refused.
inline constexpr uint32_t kMostForPuts = 920;

// Dead records are marked once tombstones that cannot go take up this part of
// the pool.
inline constexpr uint64_t kMostStuckTombstones = 64;

class ShardSpace {
 public:
  // Values that are being written to clients straight from the logs, counted
  // since the server started: a slot is used again only when those that were
  // posted before it was freed are done.
  struct Readers {
    uint64_t posted = 0;
    uint64_t done = 0;
  };

  explicit ShardSpace(const ShardData* state) : state_(state) {}

  // --- Capacity ---
  // Bytes of records like the live ones that the shard's slots can hold, in
  // whatever order they are written (logstore/slot_gaps.h). It depends only on
  // the live records and the number of slots.
  uint64_t capacity() const;
  // Live bytes in 1/1000 of the capacity.
  uint32_t fullness() const;
  // The server's slots, divided by its shards. Others may still have to give
  // this shard some of its share.
  void set_share(uint32_t slots);
  uint32_t share() const { return share_; }
  // Bytes of live data that fit into the shard's share; 0: not known yet.
  uint64_t share_capacity() const;
  // Live bytes in 1/1000 of what fits into the shard's slots or its share,
  // whichever is less. A cache goes by it, so that other shards get their
  // slots.
  uint32_t fullness_of_share() const;
  bool IsAboveShare() const;
  uint64_t SlotCapacity() const;
  uint64_t CapacityOf(uint32_t slots) const;
  uint64_t PoolBytes() const;
  // Slots that are not free, nor will be in a moment.
  uint32_t UsedSlots() const;
  uint32_t FreeSlots() const;
  // Returns true if one slot less leaves enough of them free, and enough room
  // for live data.
  bool CanSpareSlot() const;

  // --- Pressure ---
  // Slots are running out, tombstones are many, or a full pool may soon have
  // room.
  bool NeedsRoom() const;
  // Cleaning or eviction is near, so expired keys should go without delay.
  bool NeedsExpiry() const;
  // Writes will soon have to wait for a free slot.
  bool IsScarce() const;
  // Cleaning begins below this number of free slots.
  uint32_t LowWater() const;
  bool IsShortOfRoom() const;
  bool RunHasManyTombstones() const;
  // So many tombstones fill the pool that most of them can go.
  bool IsFullOfTombstones() const;
  // Hurries expiry and the dropping of tombstones for a while, although this
  // pool has room. A smaller pool needs the primary's time, and a learner its
  // count of live data.
  void OnOtherReplicaIsFull();
  bool is_other_replica_full() const {
    return now_ns_ < other_is_full_until_ns_;
  }
  // Tombstones are no reason to clean until the log has reached `lsn`.
  void IgnoreTombstonesUntil(Lsn lsn) { tombstones_stay_until_ = lsn; }

  // --- Emptied slots ---
  void Retire(uint32_t slot) {
    retired_.push_back({.slot = slot, .readers = posted_, .at_ns = now_ns_});
  }
  bool has_retired() const { return !retired_.empty(); }
  // Sets the time, and frees the slots that nobody reads any more.
  void Recycle(int64_t now_ns, const Readers& readers);
  int64_t now_ns() const { return now_ns_; }
  // Frees the slots that have waited too long for readers. `disconnect` must
  // stop those that read from the slot itself; other far clients may continue.
  void RecycleOverdue(absl::FunctionRef<void(uint32_t slot)> disconnect);

 private:
  struct Retired {
    uint32_t slot;
    uint64_t readers;  // posted by then
    int64_t at_ns;
  };

  bool HasManyTombstones() const;

  const ShardData* const state_;
  uint32_t share_ = 0;  // slots; 0: not known yet
  int64_t now_ns_ = 0;
  int64_t helps_until_ns_ = INT64_MIN;  // see OnOtherReplicaIsFull
  int64_t other_is_full_until_ns_ = INT64_MIN;
  // No slot was worth emptying. Searching in each turn would be slow.
  Lsn tombstones_stay_until_;
  std::deque<Retired> retired_;
  uint64_t posted_ = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SHARD_SPACE_H_
