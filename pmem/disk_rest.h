// How long a busy disk waits between two syncs.
//
// Clients that have just got their replies write again within a moment. If the
// next sync waits for them, a fast disk does few large syncs instead of many
// small ones. A slow disk gathers enough writes during its sync.
//
// Thread-safety: pure function.
#ifndef WHALE_PMEM_DISK_REST_H_
#define WHALE_PMEM_DISK_REST_H_

#include <algorithm>
#include <chrono>

namespace whale::pmem {

// Returns the rest after a sync that took `sync_time`. It is as long as the
// sync, but ends at most a millisecond after the sync began.
constexpr std::chrono::nanoseconds RestAfter(
    std::chrono::nanoseconds sync_time) {
  constexpr std::chrono::nanoseconds kMaxPeriod = std::chrono::milliseconds(1);
  return std::min(sync_time, kMaxPeriod - std::min(sync_time, kMaxPeriod));
}

}  // namespace whale::pmem

#endif  // WHALE_PMEM_DISK_REST_H_
