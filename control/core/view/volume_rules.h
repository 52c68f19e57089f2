// What a cluster must not become while it has volumes: eviction would delete
// their keys, and disks that may lag would tear them when all lose power.
//
// The coordinator knows of volumes only by the servers' reports.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_VIEW_VOLUME_RULES_H_
#define WHALE_CONTROL_CORE_VIEW_VOLUME_RULES_H_

#include <string>

#include "absl/status/status.h"
#include "control/core/view/server_state.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

bool DiskMayLag(const proto::ServerReport& report);

// Cause and cure if the server may not join because of volumes, else empty. A
// process that has joined before is never refused.
std::string WhyNotWithVolumes(const proto::ServerReport& report,
                              const ServerStates& servers);

// kFailedPrecondition if there are volumes, and a shard is to begin to evict.
absl::Status CheckPlanWithVolumes(const proto::StoredState& before,
                                  const proto::StoredState& after,
                                  const ServerStates& servers);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_VOLUME_RULES_H_
