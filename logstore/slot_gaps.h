// The space that large live records may leave unused at the ends of slots.
//
// A record does not span slots. If it does not fit into the rest of a slot,
// that rest stays unused, and is shorter than the record. Whatever the order of
// the records, each slot thus has one such gap, and each record causes at most
// one. So in the worst packing, the largest records cause one gap each.
//
// Both results depend only on which records are live, and not on the order in
// which they came. replica/README.md shows why the cleaner can always
// reach that packing.
//
// Thread-safety: none.
#ifndef WHALE_LOGSTORE_SLOT_GAPS_H_
#define WHALE_LOGSTORE_SLOT_GAPS_H_

#include <array>
#include <cstdint>
#include <vector>

namespace whale::logstore {

class SlotGaps {
 public:
  SlotGaps(uint64_t slot_bytes, uint32_t slots);

  // The gaps of other records are so short that the cleaner's reserve covers
  // them.
  static constexpr uint64_t MaxSmallBytes(uint64_t slot_bytes) {
    return slot_bytes / 64;
  }
  bool IsLarge(uint64_t record_bytes) const {
    return record_bytes > max_small_bytes_;
  }
  // A record becomes live (`sign` 1) or dead (-1). REQUIRES: it is large.
  [[gnu::noinline]] void Count(uint32_t slot, uint64_t record_bytes,
                               int64_t sign);
  // No record of the slot is live any more.
  void Clear(uint32_t slot);

  // Returns the longest gap that copying the live records of `slot` may cause.
  uint64_t MaxGapOf(uint32_t slot) const;
  // Returns the mean bytes of records per slot in the worst packing: at least
  // half of a slot. `live_bytes`: of all live records, large or not.
  uint64_t BytesPerSlot(uint64_t live_bytes) const;
  // Without any, slots have no gaps that count.
  bool has_large_records() const { return large_records_ != 0; }

 private:
  // Gaps are rounded up to this part of a slot.
  static constexpr uint64_t kUnitsPerSlot = 128;

  const uint64_t slot_bytes_;
  const uint64_t max_small_bytes_;
  uint64_t large_records_ = 0;
  std::vector<std::vector<uint8_t>> gaps_;  // by slot, in units
  std::array<uint64_t, kUnitsPerSlot / 2 + 1> records_by_gap_{};
  // The last result, which servers ask for several times in each turn.
  mutable uint64_t known_live_bytes_ = UINT64_MAX;
  mutable uint64_t known_bytes_per_slot_ = 0;
};

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_SLOT_GAPS_H_
