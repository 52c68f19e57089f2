// Runs the clock scenario of a seed: clocks jump and stop while servers restart
// in any order and shards split. Keys must keep their TTLs, and a lock must
// have one holder.
//
// Thread-safety: none. Runs are independent of each other.
#ifndef WHALE_SIM_CLOCKS_RUN_H_
#define WHALE_SIM_CLOCKS_RUN_H_

#include <cstdint>
#include <cstdio>
#include <string>

#include "sim/run.h"

namespace whale::sim::clocks {

// The report's operations are puts, answered once their keys have expired.
Report RunScenario(uint64_t seed, bool syncs_majority, FILE* trace);
// One line.
std::string Describe(uint64_t seed, bool syncs_majority);

}  // namespace whale::sim::clocks

#endif  // WHALE_SIM_CLOCKS_RUN_H_
