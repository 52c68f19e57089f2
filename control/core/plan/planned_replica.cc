#include "control/core/plan/planned_replica.h"

#include <algorithm>

namespace whale::control {

uint64_t PlannedReplica::ClusterFreeBytes() const {
  const uint64_t limit = BytesForPuts();
  return static_cast<uint64_t>(
      static_cast<double>(limit - std::min(limit, live_bytes)) / part);
}

}  // namespace whale::control
