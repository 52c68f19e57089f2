// Compares the flags of `whale dev` with the cluster that its directory has.
//
// A coordinator reads the flags for a new cluster only when it forms one. For
// an existing cluster, `whale dev` must apply them, or refuse to start.
#ifndef WHALE_TOOLS_DEV_STORED_POLICY_H_
#define WHALE_TOOLS_DEV_STORED_POLICY_H_

#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/state/options.h"
#include "proto/stored.pb.h"

namespace whale::tools {

// Returns the flags of `whale admin set-policy` that give all shards the
// values in `wanted` of the flags `given`; none if they have them already.
// Errors: kFailedPrecondition names a flag whose value cannot change.
absl::StatusOr<std::vector<std::string>> PolicyChanges(
    const control::ClusterOptions& wanted, const std::set<std::string>& given,
    const proto::StoredState& stored);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_DEV_STORED_POLICY_H_
