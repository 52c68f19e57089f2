// Tries a device as a server would use it: opens it, connects to itself, and
// posts each kind of request that servers post.
//
// Thread-safety: any thread. Takes milliseconds, or seconds if it fails.
#ifndef WHALE_FABRIC_VERBS_PROBE_H_
#define WHALE_FABRIC_VERBS_PROBE_H_

#include <cstddef>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "fabric/verbs/verbs_fabric.h"

namespace whale::fabric::verbs {

struct DeviceAbilities {
  size_t max_connections = 0;
  absl::Status on_demand_paging;  // why it cannot be used
};

// Errors: as CreateVerbsFabric; kUnavailable (names the step that failed).
absl::StatusOr<DeviceAbilities> ProbeDevice(VerbsOptions options);

}  // namespace whale::fabric::verbs

#endif  // WHALE_FABRIC_VERBS_PROBE_H_
