// Keeps an old copy of a pool from deciding a cut alone (protocol, section 8,
// "A lone survivor").
//
// A restarted server cannot tell whether its pool is the newest. Any second log
// would show it. Without one, the shard waits for the other members, or for an
// operator's consent.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_LONE_SOURCE_H_
#define WHALE_CONTROL_CORE_LOGS_LONE_SOURCE_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "control/core/logs/completeness.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

// The survivors whose logs say how far the shard has come.
std::vector<SealedMember> SourcesAmong(const ShardView& view,
                                       const std::vector<uint32_t>& survivors);

// Errors: kFailedPrecondition, with the command that consents: only one of
// `survivors` has a usable log, it has restarted, and a member that is not
// among them may have more.
absl::Status CheckNotLoneSource(const ShardView& view,
                                const std::vector<uint32_t>& survivors);

// Returns true if the shard has a consent that must not be kept: it is for one
// wait, not for a later failure.
bool HasStaleConsent(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_LONE_SOURCE_H_
