// Finds the gateways that `sentinel-peers` lists, and that do not report.
//
// Only the list says which gateways should run. Others may come and go, as on
// Kubernetes.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_LISTED_GATEWAYS_H_
#define WHALE_CONTROL_CORE_STATUS_LISTED_GATEWAYS_H_

#include <string>
#include <vector>

#include "proto/control.pb.h"

namespace whale::control {

// Sets `silent` and `trouble` for the addresses in `listed`. Gateways of 0.16.0
// do not say which entry they are, so some can only be counted. Then `trouble`
// says so, and if they are too few, `silent` has all entries in question.
void FindSilentGateways(const std::vector<const proto::GatewayReport*>& reports,
                        proto::ListedGateways* listed);

// "the gateway at host2:6379". REQUIRES: one is silent.
std::string SilentGatewaysText(const proto::ListedGateways& listed);

// Adds `listed_gateways`, and its warning. REQUIRES: the status has `gateways`.
void AddListedGateways(const std::vector<std::string>& addresses,
                       proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_LISTED_GATEWAYS_H_
