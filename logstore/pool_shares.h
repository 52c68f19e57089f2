// How a pool's slots are divided among its replicas. Servers move slots by it,
// and the coordinator predicts the cluster's capacity by it.
//
// Thread-safety: pure functions.
#ifndef WHALE_LOGSTORE_POOL_SHARES_H_
#define WHALE_LOGSTORE_POOL_SHARES_H_

#include <cstdint>
#include <span>
#include <vector>

namespace whale::logstore {

// Slots of each replica that hold no live data in a full pool: the cleaner's,
// and those for new records.
inline constexpr uint32_t kReservedSlots = 5;
// With fewer slots, a replica has no space for data. It never gives these away.
inline constexpr uint32_t kMinReplicaSlots = kReservedSlots + 1;
// No share is smaller, as long as the pool has so many for each replica.
inline constexpr uint32_t kMinShareSlots = 8;

// Returns true if a shard's area fits into one slot, which a split needs.
bool AreaFitsSegment(uint64_t segment_bytes, uint32_t ring_slots);

// Returns each replica's share of `slots`. Beyond the reserved slots, shares
// are in proportion to `widths`, the sizes of the replicas' hash ranges in any
// unit, so that all replicas fill up together. Shares are rounded down.
std::vector<uint32_t> ShareSlots(uint32_t slots,
                                 std::span<const double> widths);

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_POOL_SHARES_H_
