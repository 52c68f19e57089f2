// How many bytes of each slot of one shard are live records: what the cleaner
// chooses slots by, and what says how full a shard is.
//
// A tombstone is live while it is the newest record of its key. Tombstones are
// counted apart as well: most can go once nothing older of their keys is left.
//
// A sweep walks over the index, and makes the records of expired keys count
// with the bytes of tombstones. It writes nothing, so it also covers the run.
// Whether a record is swept follows from its expiry time and its key's position
// in the walk. Swept records still count as `expiring` keys.
//
// Thread-safety: none.
#ifndef WHALE_LOGSTORE_LIVE_BYTES_H_
#define WHALE_LOGSTORE_LIVE_BYTES_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/reserved_keys.h"
#include "logstore/index.h"
#include "logstore/pool.h"
#include "logstore/record.h"
#include "logstore/slot_gaps.h"

namespace whale::logstore {

class LiveBytes {
 public:
  struct Use {
    uint64_t live = 0;          // tombstones included
    uint64_t tombstones = 0;    // bytes of them
    uint64_t expiring = 0;      // records with a lifetime, tombstones excluded
    uint64_t deleted_keys = 0;  // tombstones that are in the index
  };

  // Keys with the reserved prefix, tombstones excluded.
  struct Reserved {
    uint64_t keys = 0;
    uint64_t expiring = 0;  // the part of them with a TTL
    uint64_t volumes = 0;
    uint64_t database_keys = 0;  // the part in Redis's databases 1 to 15
  };

  explicit LiveBytes(const Pool& pool)
      : base_(pool.SlotBase(0)),
        shift_(std::countr_zero(pool.geometry().segment_bytes)),
        slots_(pool.geometry().segment_slots),
        gaps_(pool.geometry().segment_bytes, pool.geometry().segment_slots) {}

  // The record, which is in a slot of the shard, counts from now on.
  [[gnu::always_inline]] void Add(const RecordHeader& record) {
    Count(record, 1);
  }
  // The record does not count any more. REQUIRES: it did.
  [[gnu::always_inline]] void Remove(const RecordHeader& record) {
    Count(record, -1);
  }
  // No record of the slot counts any more. This corrects the sums if a header
  // was damaged between Add and Remove.
  void Clear(uint32_t slot) {
    total_.live -= slots_[slot].live;
    total_.tombstones -= slots_[slot].tombstones;
    total_.deleted_keys -= slots_[slot].deleted_keys;
    gaps_.Clear(slot);
    slots_[slot] = {};
  }

  const Use& Of(uint32_t slot) const { return slots_[slot]; }
  // The sum over all slots.
  const Use& total() const { return total_; }
  const SlotGaps& gaps() const { return gaps_; }
  const Reserved& reserved() const { return reserved_; }
  // No record that counts expires before this time.
  uint64_t min_expiry() const { return std::min(min_swept_, next_expiry()); }
  // The same for keys that are not swept.
  uint64_t next_expiry() const { return std::min(min_unseen_, min_seen_); }

  // REQUIRES: the last sweep has ended, and its time was not later.
  void BeginSweep(uint64_t time_ms);
  // Takes the next page of the walk, which ends at `next`. Returns how many
  // records it has swept.
  size_t SweepPage(std::span<const Index::Walked> page, Index::Cursor next);
  bool IsSwept(const RecordHeader& record) const;

 private:
  [[gnu::always_inline]] void Count(const RecordHeader& record, int64_t sign) {
    const size_t at = reinterpret_cast<const std::byte*>(&record) - base_;
    Use& use = slots_[at >> shift_];
    if (IsTombstone(record)) {
      // The value of an expired key is not copied any more.
      const bool expired = (record.flags & kFlagExpired) != 0;
      const uint64_t kept_bytes =
          RecordBytes(record.key_bytes, expired ? 0 : record.value_bytes);
      const auto bytes = sign * static_cast<int64_t>(kept_bytes);
      CountGap(at, kept_bytes, sign);
      use.live += bytes;
      total_.live += bytes;
      use.tombstones += bytes;
      total_.tombstones += bytes;
      if (IsKeyed(record)) {
        use.deleted_keys += sign;
        total_.deleted_keys += sign;
      }
      return;
    }
    const auto bytes = sign * static_cast<int64_t>(OwnBytes(record));
    use.live += bytes;
    total_.live += bytes;
    if (gaps_.IsLarge(OwnBytes(record))) [[unlikely]] {
      CountLarge(record, sign);
    }
    if (record.key_bytes != 0 && KeyOf(record)[0] == kReservedPrefix[0]) {
      CountReserved(record, sign);
    }
    if (ExpiryOf(record) == 0) return;
    total_.expiring += sign;
    if (ExpiryOf(record) <= sweep_ms_) [[unlikely]] {
      CountExpired(record, sign);
    } else if (sign > 0) {
      min_seen_ = std::min(min_seen_, ExpiryOf(record));
    }
    if (sign < 0 && total_.expiring == 0) {
      min_swept_ = min_unseen_ = min_seen_ = UINT64_MAX;
    }
  }

  // `at`: the record's offset from the first slot.
  [[gnu::always_inline]] void CountGap(size_t at, uint64_t bytes,
                                       int64_t sign) {
    if (gaps_.IsLarge(bytes)) [[unlikely]] {
      gaps_.Count(static_cast<uint32_t>(at >> shift_), bytes, sign);
    }
  }

  [[gnu::noinline]] void CountLarge(const RecordHeader& record, int64_t sign);
  [[gnu::noinline]] void CountExpired(const RecordHeader& record, int64_t sign);
  // Replaces the record's bytes by those of its tombstone, or undoes that.
  void CountAsTombstone(const RecordHeader& record, int64_t sign);

  [[gnu::noinline]] void CountReserved(const RecordHeader& record,
                                       int64_t sign) {
    const std::string_view key = KeyOf(record);
    if (!IsKeyed(record) || !IsReservedKey(key)) return;
    reserved_.keys += sign;
    if (ExpiryOf(record) != 0) reserved_.expiring += sign;
    if (IsLiveVolumeHead(key, record.value_bytes)) reserved_.volumes += sign;
    if (IsDatabaseKey(key)) reserved_.database_keys += sign;
  }

  const std::byte* const base_;
  const int shift_;
  std::vector<Use> slots_;
  SlotGaps gaps_;
  Use total_;
  Reserved reserved_;
  // Keys before `position_` are swept up to `sweep_ms_`, the others up to
  // `swept_ms_`.
  uint64_t sweep_ms_ = 0;
  uint64_t swept_ms_ = 0;
  uint32_t position_ = 0;
  // Lower bounds of expiry times: of records that were added or passed since
  // the last sweep began, of those that it has yet to pass, and of all others.
  uint64_t min_seen_ = UINT64_MAX;
  uint64_t min_unseen_ = UINT64_MAX;
  uint64_t min_swept_ = UINT64_MAX;
};

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_LIVE_BYTES_H_
