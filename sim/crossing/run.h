// Runs in which all readers and writers (row.h) meet events (events.h), judged
// by one rule (judge.h). In the end every plan must finish, and every row work.
//
// Thread-safety: none. Runs are independent of each other.
#ifndef WHALE_SIM_CROSSING_RUN_H_
#define WHALE_SIM_CROSSING_RUN_H_

#include <cstdint>
#include <cstdio>
#include <string>

#include "sim/run.h"

namespace whale::sim {

// One event, or a pair. Consecutive seeds go through all of them.
Report RunCrossingScenario(uint64_t seed, FILE* trace);
// Such as "split + failover".
std::string DescribeCrossing(uint64_t seed);

// A long series of plans, on servers whose pools are small and of different
// sizes.
Report RunSmallPoolsScenario(uint64_t seed, FILE* trace);

// All rows and locks on a cluster that grows old (aged.h), and then one event.
Report RunAgedScenario(uint64_t seed, FILE* trace);

}  // namespace whale::sim

#endif  // WHALE_SIM_CROSSING_RUN_H_
