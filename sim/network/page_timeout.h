// How long a simulated client waits for a page of a scan, a list or the feed.
#ifndef WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_
#define WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_

#include <cstdint>

#include "sim/cluster.h"

namespace whale::sim {

// A confirmed read takes two round trips, and a scan may need several reads.
// With round trips of 300 ms, this is the SDK's default of 5 s.
inline int64_t PageTimeoutNs(Cluster& cluster) {
  const int64_t round_trips = cluster.setup().confirms_reads ? 15 : 0;
  return 500 * kMillisecond +
         round_trips * cluster.network().links().MaxRoundTripNs();
}

}  // namespace whale::sim

#endif  // WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_
