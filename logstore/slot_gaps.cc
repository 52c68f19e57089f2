#include "logstore/slot_gaps.h"

#include <algorithm>

#include "common/check.h"

namespace whale::logstore {

SlotGaps::SlotGaps(uint64_t slot_bytes, uint32_t slots)
    : slot_bytes_(slot_bytes),
      max_small_bytes_(MaxSmallBytes(slot_bytes)),
      gaps_(slots) {
  WHALE_CHECK(slot_bytes % kUnitsPerSlot == 0);
}

void SlotGaps::Count(uint32_t slot, uint64_t record_bytes, int64_t sign) {
  WHALE_CHECK(IsLarge(record_bytes));
  // A record of more than half a slot counts as a whole slot, and no more. Only
  // a corrupt header claims to be longer than a slot.
  const uint64_t gap_bytes =
      std::min(record_bytes, slot_bytes_ - std::min(slot_bytes_, record_bytes));
  const auto units = static_cast<uint8_t>(
      (gap_bytes * kUnitsPerSlot + slot_bytes_ - 1) / slot_bytes_);
  std::vector<uint8_t>& gaps = gaps_[slot];
  if (sign > 0) {
    gaps.push_back(units);
  } else {
    // If the header has become corrupt since it was counted, Clear removes it.
    const auto found = std::ranges::find(gaps, units);
    if (found == gaps.end()) return;
    gaps.erase(found);
  }
  records_by_gap_[units] += sign;
  large_records_ += sign;
  known_live_bytes_ = UINT64_MAX;
}

void SlotGaps::Clear(uint32_t slot) {
  for (const uint8_t units : gaps_[slot]) --records_by_gap_[units];
  large_records_ -= gaps_[slot].size();
  gaps_[slot].clear();
  known_live_bytes_ = UINT64_MAX;
}

uint64_t SlotGaps::MaxGapOf(uint32_t slot) const {
  if (gaps_[slot].empty()) return 0;
  return std::ranges::max(gaps_[slot]) * (slot_bytes_ / kUnitsPerSlot);
}

uint64_t SlotGaps::BytesPerSlot(uint64_t live_bytes) const {
  if (live_bytes == known_live_bytes_) return known_bytes_per_slot_;
  // Fills slots with the longest gaps first, until all live bytes are placed.
  uint64_t left_bytes = live_bytes;
  double slots = 0;
  for (uint64_t units = kUnitsPerSlot / 2; units > 0 && left_bytes > 0;
       --units) {
    if (records_by_gap_[units] == 0) continue;
    const uint64_t per_slot = slot_bytes_ - units * slot_bytes_ / kUnitsPerSlot;
    const uint64_t placed =
        std::min(left_bytes, records_by_gap_[units] * per_slot);
    slots += static_cast<double>(placed) / static_cast<double>(per_slot);
    left_bytes -= placed;
  }
  slots += static_cast<double>(left_bytes) / static_cast<double>(slot_bytes_);
  known_live_bytes_ = live_bytes;
  known_bytes_per_slot_ =
      live_bytes == 0
          ? slot_bytes_
          : std::clamp(
                static_cast<uint64_t>(static_cast<double>(live_bytes) / slots),
                slot_bytes_ / 2, slot_bytes_);
  return known_bytes_per_slot_;
}

}  // namespace whale::logstore
