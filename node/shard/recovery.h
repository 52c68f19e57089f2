// Reads one shard from the pool after a restart. A replica knows nothing else
// then.
#ifndef WHALE_NODE_SHARD_RECOVERY_H_
#define WHALE_NODE_SHARD_RECOVERY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "logstore/pool.h"
#include "logstore/recovery.h"
#include "replica/replica_state.h"

namespace whale::node {

// What the commit cells of a disk that may lag say. The fields are those of
// proto::ShardReport, and 0 if they are not known.
struct LastSync {
  Lsn on_all_disks;
  Lsn end;
};

struct RecoveredLog {
  size_t damaged_places = 0;
  std::string damage;            // for the operator; empty if there is none
  bool ring_is_complete = true;  // see DurableShard::set_ring_is_complete
  std::vector<replica::LsnRange> gaps;  // of the run, where it is damaged
  Lsn claimed;                          // see proto::ShardReport::claimed
  LastSync last_sync;
};

// Learns all records that the pool has of the shard. `saved`: its state block.
// REQUIRES: `state` is new, and has the history of `saved`.
RecoveredLog RecoverLog(const logstore::ShardState& saved,
                        replica::ReplicaState* state);

// Returns the whole metadata records of one of the shard's two rings.
std::vector<logstore::MetadataEntry> RingMetadata(const logstore::Pool& pool,
                                                  ShardId shard, uint32_t ring);

}  // namespace whale::node

#endif  // WHALE_NODE_SHARD_RECOVERY_H_
