// `whale admin recover`: the state of a configuration store that is lost or
// older than the cluster, rebuilt from the servers' reports.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_RECOVERY_REBUILD_H_
#define WHALE_CONTROL_CORE_RECOVERY_REBUILD_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

struct Rebuilt {
  proto::StoredState state;
  std::vector<uint32_t> servers;  // whose pools were used
  // Why acknowledged writes may be lost. Storing the state needs the operator's
  // consent unless this is empty.
  std::vector<std::string> risks;
  // Those that may really have lost some. They raise the loss mark.
  std::vector<uint32_t> lossy_shards;
  // About the number of replicas, and about the window.
  std::optional<std::string> assumption;
  // No lease that the lost store knew of is longer.
  uint64_t old_lease_us = 0;
};

// `cluster.wanted` is the old state, or empty; `cluster.stored` is not used.
// No shard of the result evicts, and all earlier tickets have ended. Errors:
// kFailedPrecondition: the pools are not those of one cluster.
absl::StatusOr<Rebuilt> Rebuild(const ClusterView& cluster);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_REBUILD_H_
