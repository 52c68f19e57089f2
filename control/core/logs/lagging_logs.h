// What a cut must allow for if commits have not waited for every disk
// (protocol, section 8, "Logs that may lag").
//
// In an epoch with spare syncs, a member that restarts may be missing committed
// records. One more log than there are spare syncs always includes a disk that
// has them.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_LAGGING_LOGS_H_
#define WHALE_CONTROL_CORE_LOGS_LAGGING_LOGS_H_

#include <cstdint>
#include <vector>

#include "control/core/view/registry.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

// Sets the spare syncs of a new configuration. It has none if a member could
// lose in a power loss what it has confirmed. REQUIRES: the configuration has
// its members and its policy, and all members have registered.
void SetSpareSyncs(const Registry& registry, proto::StoredShard* shard);

// Returns true if the usable logs of `survivors` may all be on the disks that
// the last commits did not wait for. Continuing with them may lose writes.
bool MayAllLag(const ShardView& view, const std::vector<uint32_t>& survivors);

// Returns true if a corrupt record in the last sync of one survivor could hide
// committed records that only a missing member has. Their versions must not be
// used again, although there is no sign of a loss.
bool MayHideCommits(const ShardView& view,
                    const std::vector<uint32_t>& survivors);

// Returns the LSN below which such records lie; UINT64_MAX: it is not known.
// REQUIRES: MayHideCommits.
uint64_t EndOfHiddenCommits(const ShardView& view,
                            const std::vector<uint32_t>& survivors);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_LAGGING_LOGS_H_
