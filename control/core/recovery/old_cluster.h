// Opens a cluster whose store has a version that no program speaks any more
// (protocol, section 17; docs/spec/upgrade.pml).
//
// No data is converted. A restarted server takes part only in new epochs, so
// after a full stop it suffices to store the oldest spoken version first. That
// cannot be undone, and it ends the servers and coordinators of old releases.
// So until the coordinator knows that the old cluster has stopped, it stores
// nothing, directs nobody, and gives clients no map.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_RECOVERY_OLD_CLUSTER_H_
#define WHALE_CONTROL_CORE_RECOVERY_OLD_CLUSTER_H_

#include <optional>
#include <string>

#include "common/version.h"
#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// `own`: the versions that this coordinator speaks. An empty state is not old.
inline bool IsOldCluster(const proto::StoredState& state,
                         const VersionRange& own) {
  return state.cluster_version() != 0 && state.cluster_version() < own.oldest;
}

// Whether a standby may end the lead of a silent leader before its lease does.
// The servers of an old cluster might go on obeying that leader.
inline bool LeaderMayBeDeposed(const proto::StoredState& state) {
  return !state.policy().waits_for_lease() &&
         !IsOldCluster(state, SpokenVersions());
}

// Returns the cause and the fix if the report shows that the old cluster has
// not been stopped and upgraded. The coordinator must then leave the lead to
// one of the old release. REQUIRES: IsOldCluster(stored, own).
std::optional<std::string> WhyOldClusterRuns(const proto::ServerReport& report,
                                             const proto::StoredState& stored,
                                             const VersionRange& own);

// Returns what the raise waits for; nullopt: the version may be raised.
// REQUIRES: the stored cluster is old, and the registry has no report for which
// WhyOldClusterRuns has a cause.
std::optional<std::string> WhyOldClusterWaits(const ClusterView& cluster);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_OLD_CLUSTER_H_
