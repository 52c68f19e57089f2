// Finds the gateways that `sentinel-peers` lists, and that do not report.
//
// Only the list says which gateways should run. Others may come and go, as on
// Kubernetes, and are missed only if they have ended without a shutdown.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_LISTED_GATEWAYS_H_
#define WHALE_CONTROL_CORE_STATUS_LISTED_GATEWAYS_H_

#include <string>
#include <vector>

#include "proto/control.pb.h"

namespace whale::control {

// Sets `silent` to the addresses in `listed` that no report is from.
void FindSilentGateways(const std::vector<const proto::GatewayReport*>& reports,
                        proto::ListedGateways* listed);

// "the gateway at host2:6379". REQUIRES: one is silent.
std::string SilentGatewaysText(const proto::ListedGateways& listed);

// Adds `listed_gateways`, and warns of those that are silent. Leaves only the
// others in `lost_gateways`, and warns of them too. REQUIRES: the status has
// `gateways`.
void AddListedGateways(const std::vector<std::string>& addresses,
                       proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_LISTED_GATEWAYS_H_
