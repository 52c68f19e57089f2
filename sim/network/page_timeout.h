// How long a simulated client waits for a page of a scan, a list or the feed.
#ifndef WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_
#define WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_

#include <cstdint>

#include "sim/cluster.h"

namespace whale::sim {

// A scan gets large values in a second round trip. With confirmed reads, each
// of its reads takes two; at 300 ms, that gives the default of the SDK, 5 s.
inline int64_t PageTimeoutNs(Cluster& cluster) {
  const int64_t round_trips = cluster.setup().confirms_reads ? 15 : 1;
  return 500 * kMillisecond +
         round_trips * cluster.network().links().MaxRoundTripNs();
}

}  // namespace whale::sim

#endif  // WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_
