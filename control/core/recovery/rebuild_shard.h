// A shard's configuration, rebuilt from what the pools say (protocol, section
// 8, "An old or lost store").
//
// Pools know epoch, history and A, and not the members. So each log that may be
// a member's counts as one. The result never serves: it has a reservation, and
// the change that follows judges and cuts the logs as any other does.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_RECOVERY_REBUILD_SHARD_H_
#define WHALE_CONTROL_CORE_RECOVERY_REBUILD_SHARD_H_

#include <cstdint>
#include <vector>

#include "control/core/logs/completeness.h"
#include "proto/stored.pb.h"

namespace whale::control {

struct RebuiltShard {
  // Without `placed` and policy. Without members if no pool has a log of the
  // shard.
  proto::StoredShard shard;
  // Servers that have a log of it, the members first.
  std::vector<uint32_t> holders;
  // Some member has all that is known to be committed.
  bool is_complete = false;
  // Pools that would show it if their servers had acknowledged later writes.
  uint32_t witnesses = 0;
  uint64_t known_committed = 0;
  uint64_t longest_log = 0;  // its end
};

// `reports`: about this shard. `old`: as an old store has it; with only its
// number if there is no store.
RebuiltShard RebuildShard(const proto::StoredShard& old,
                          const std::vector<SealedMember>& reports,
                          uint64_t first_lsn);

void AddLost(uint64_t epoch, uint64_t begin, uint64_t end,
             proto::StoredShard* shard);

// Other pools may have later writes. The epochs and versions that these can
// have are skipped, as after a loss of power.
void AllowForLoss(uint64_t segment_bytes, bool is_lossy, RebuiltShard* rebuilt);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_REBUILD_SHARD_H_
