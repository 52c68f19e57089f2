// A fault: a server measures its link wrongly, and so changes its route.
//
// A real server relays only after writes have queued for a while, which few
// short runs reach. Safety must not depend on that choice. All other conditions
// for relaying still apply.
#ifndef WHALE_SIM_LINKS_MISLED_ROUTE_H_
#define WHALE_SIM_LINKS_MISLED_ROUTE_H_

#include <cstdint>

#include "common/check.h"
#include "primary/disk_route.h"
#include "primary/host_route.h"
#include "primary/route_choice.h"
#include "sim/world.h"

namespace whale::sim {

// Returns the choice after a saturated link, or after an idle one. It has
// measured that in the far future, so real measurements do not change it.
inline primary::RouteChoice MisledRoute(bool relays) {
  primary::RouteChoice route;
  primary::LinkTotals totals;
  for (const int64_t second : {1, 2}) {
    totals.committed_bytes += 1 << 20;
    totals.spared_bytes += 1 << 20;
    totals.looks += 100;
    totals.queued_looks += relays ? 100 : 0;
    route.Turn(totals, INT64_MAX / 2 + second * kSecond);
  }
  WHALE_CHECK(route.relays() == relays);
  return route;
}

// The same for a host whose load was even, or all its own.
// REQUIRES: `route` is new.
inline void MisleadHost(bool by_value, primary::HostRoute* route) {
  for (const int64_t second : {1, 2}) {
    route->Report({},
                  {.commits = 100,
                   .spared_bytes = 1 << 20,
                   .backup_bytes = by_value ? 1U << 20 : 0},
                  INT64_MAX / 2 + second * kSecond);
  }
  WHALE_CHECK(route->sends_by_value() == by_value);
}

// The same for disks whose syncs take far longer than a hop, or no time.
inline primary::DiskRoute MisledDiskRoute(bool relays) {
  primary::DiskRoute route;
  for (int round = 0; relays && !route.relays(0); ++round) {
    WHALE_CHECK(round < 1000);
    route.OnCommitted({.has_large_record = true,
                       .own_ns = kSecond,
                       .mirror_ns = kSecond,
                       .commit_ns = 2 * kSecond},
                      {.further_hops = 1}, INT64_MAX / 2);
  }
  return route;
}

}  // namespace whale::sim

#endif  // WHALE_SIM_LINKS_MISLED_ROUTE_H_
