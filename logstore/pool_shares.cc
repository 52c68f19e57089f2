#include "logstore/pool_shares.h"

#include <algorithm>
#include <cstddef>
#include <numeric>

#include "logstore/pool_layout.h"

namespace whale::logstore {

bool AreaFitsSegment(uint64_t segment_bytes, uint32_t ring_slots) {
  Geometry geometry;
  geometry.ring_slots = ring_slots;
  return LayoutOf(geometry).area_bytes <= segment_bytes;
}

std::vector<uint32_t> ShareSlots(uint32_t slots,
                                 std::span<const double> widths) {
  const auto count = static_cast<uint32_t>(widths.size());
  if (count == 0) return {};
  std::vector<uint32_t> shares(count, slots / count);
  double width = std::accumulate(widths.begin(), widths.end(), 0.0);
  if (slots < count * kMinShareSlots || width <= 0) return shares;

  // The narrowest come first: what raises them to the min, the others give.
  std::vector<size_t> order(count);
  std::iota(order.begin(), order.end(), size_t{0});
  std::stable_sort(order.begin(), order.end(),
                   [&](size_t a, size_t b) { return widths[a] < widths[b]; });
  constexpr uint32_t kMinForData = kMinShareSlots - kReservedSlots;
  // Keeps a share that is a whole number from being rounded down.
  constexpr double kRoundingError = 1e-6;
  uint32_t for_data = slots - count * kReservedSlots;
  for (const size_t i : order) {
    const auto part =
        static_cast<uint32_t>(for_data * (widths[i] / width) + kRoundingError);
    shares[i] = kReservedSlots + std::max(part, kMinForData);
    if (part >= kMinForData) continue;
    for_data -= kMinForData;
    width -= widths[i];
  }
  return shares;
}

}  // namespace whale::logstore
