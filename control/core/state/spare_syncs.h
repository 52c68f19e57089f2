// How many disks a commit need not wait for under `--syncs majority` (protocol,
// section 7, "Majority syncs").
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_SPARE_SYNCS_H_
#define WHALE_CONTROL_CORE_STATE_SPARE_SYNCS_H_

#include <algorithm>
#include <cstdint>

#include "proto/control.pb.h"

namespace whale::control {

// Returns the number for `members` replicas that all survive a power loss. A
// write must be on `min_replicas` disks, and on `mirrors + 1`. It must also be
// on one disk of any `min_replicas` survivors, since those may continue alone.
inline uint32_t SpareSyncsOf(const proto::Policy& policy, uint32_t members) {
  if (!policy.syncs_majority() || members == 0) return 0;
  const uint32_t survivors = std::clamp(policy.min_replicas(), 1U, members);
  const uint32_t needed =
      std::max({survivors, policy.mirrors() + 1, members - survivors + 1});
  return members - std::min(needed, members);
}

// With spare syncs, any disks may be the ones that a commit counts. So every
// backup needs each value before the commit.
inline uint32_t MirrorsInForce(const proto::ShardEntry& shard) {
  return shard.spare_syncs() > 0 ? shard.members_size() - 1
                                 : shard.policy().mirrors();
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_SPARE_SYNCS_H_
