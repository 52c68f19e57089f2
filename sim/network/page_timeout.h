// How long a simulated client waits for a page of a scan, a list or the feed.
#ifndef WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_
#define WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_

#include <cstdint>

#include "sim/cluster.h"

namespace whale::sim {

// A scan gets large values in a second round trip. Each of its reads takes two
// if it is confirmed, as are all reads whose voucher ends on a long link. At
// 300 ms, that gives the default of the SDK, 5 s.
inline int64_t PageTimeoutNs(Cluster& cluster) {
  const ClusterSetup& setup = cluster.setup();
  const int64_t round_trips = HasOwnLeases(setup) ? 1 : 15;
  return 500 * kMillisecond +
         round_trips * cluster.network().links().MaxRoundTripNs();
}

}  // namespace whale::sim

#endif  // WHALE_SIM_NETWORK_PAGE_TIMEOUT_H_
