// Runs the volume scenario of a seed: writers follow each other on a simulated
// cluster, and die, sleep or continue when the next one comes. Requests are
// late, servers fail, pools fill up, and exports run beside all that.
//
// The volume is tiny, so that rings wrap and writes meet.
//
// Thread-safety: none. Runs are independent of each other.
#ifndef WHALE_SIM_VOLUMES_RUN_H_
#define WHALE_SIM_VOLUMES_RUN_H_

#include <cstdint>
#include <cstdio>
#include <string>

#include "sim/run.h"

namespace whale::sim {

// The report's operations are transactions, and its snapshots are exports.
Report RunVolumeScenario(uint64_t seed, bool syncs_majority, FILE* trace);
// One line.
std::string DescribeVolumes(uint64_t seed, bool syncs_majority);

}  // namespace whale::sim

#endif  // WHALE_SIM_VOLUMES_RUN_H_
