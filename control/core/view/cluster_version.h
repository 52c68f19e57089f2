// The cluster's version (common/version.h): which servers may take part, and
// when an operator may raise it (docs/internals/reconfiguration.md, section
// 17).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_VIEW_CLUSTER_VERSION_H_
#define WHALE_CONTROL_CORE_VIEW_CLUSTER_VERSION_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "common/version.h"
#include "control/core/view/registry.h"
#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Versions that the server's program speaks.
VersionRange VersionsOf(const proto::ServerReport& report);

// Why the server cannot take part; empty: it can. `own`: versions of this
// coordinator. `state`: of the cluster; null if it is not formed yet.
std::string WhyNotOfVersion(const proto::ServerReport& report,
                            const VersionRange& own,
                            const proto::StoredState* state);

// The newest version that this coordinator and all servers speak that have
// registered.
uint32_t NewestForAll(const VersionRange& own, const Registry& registry);
// The oldest version that clients may speak to them.
uint32_t OldestForClients(const VersionRange& own, const Registry& registry);

// Raises the version to the newest one that all servers and coordinators speak.
// `coordinators`: the others that may lead. Returns the answer for the
// operator. Errors: kFailedPrecondition: a server is away, or somebody speaks
// only the present version while others speak newer ones.
absl::StatusOr<std::string> PlanVersion(
    const ClusterView& cluster,
    const std::vector<proto::StoredCoordinator>& coordinators,
    proto::StoredState* state);

// Decides whether clients must speak the cluster version. Returns the end of
// the reply to the operator; empty if old clients are served as before.
std::string PlanOldClients(bool end_old_clients, proto::StoredState* state);

// Servers of the last release would admit clients that this release refuses,
// and that know nothing of key tags or splits. Call it for a state that may
// have either.
void RefuseUnsupportedClients(proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_CLUSTER_VERSION_H_
