// The scenarios that a seed begins with. scenario.cc adds to them.
#ifndef WHALE_SIM_SCENARIO_BASE_H_
#define WHALE_SIM_SCENARIO_BASE_H_

#include <cstddef>
#include <cstdint>
#include <span>

#include "sim/pick.h"
#include "sim/scenario.h"

namespace whale::sim {

// A shard needs a few slots for writing, one for the cleaner, and some to
// clean.
inline constexpr uint32_t kLeastSlots = 10;

// All but what belongs to one kind of scenario only.
inline std::span<bool> Drawn(FaultOptions& faults) {
  return std::span(faults.enabled)
      .first(static_cast<size_t>(Fault::kIsolateServer));
}

// Any cluster under any load, with faults.
ScenarioOptions DrawCommon(Prng& random);
// A light load, and no fault. Timing can be checked in such a run.
ScenarioOptions DrawQuiet(Prng& random);

}  // namespace whale::sim

#endif  // WHALE_SIM_SCENARIO_BASE_H_
