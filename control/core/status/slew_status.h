// The warning of clocks that a time service slews so fast that TTLs are off.
//
// Thread-safety: a pure function.
#ifndef WHALE_CONTROL_CORE_STATUS_SLEW_STATUS_H_
#define WHALE_CONTROL_CORE_STATUS_SLEW_STATUS_H_

#include <cstdint>

#include "proto/control.pb.h"

namespace whale::control {

// `leader_ppm`: as ServerReport.clock_slew_ppm. REQUIRES: the status has its
// map and reports.
void WarnOfSlew(int32_t leader_ppm, proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_SLEW_STATUS_H_
