// Whether the replicas of a shard hold the same bytes at the same LSNs below
// the commit watermark, as far as their runs reach; and whether each would find
// the same keys, versions and values after a restart.
//
// Walks the segments that both pools have, record by record; a pad's body and
// what lies beyond the watermark are not compared. Needs pools at rest whose
// values have all arrived.
//
// Thread-safety: none; the pools must not change meanwhile.
#ifndef WHALE_SIM_CHECKERS_LOG_IDENTITY_H_
#define WHALE_SIM_CHECKERS_LOG_IDENTITY_H_

#include <optional>
#include <vector>

#include "common/ids.h"
#include "logstore/pool.h"
#include "sim/checkers/history.h"

namespace whale::checkers {

// Returns the LSN at which the logs of all replicas end, or std::nullopt if one
// is behind. Every replica has everything below `from`.
std::optional<Lsn> CommonEnd(const std::vector<logstore::Pool*>& replicas,
                             ShardId shard, Lsn from);

// `committed`: the common end of the logs. Below an earlier LSN, replicas may
// differ: one has dropped a record that a later one supersedes.
// `lacks_values`: some replicas may lack values for good.
Verdict CheckLogIdentity(const std::vector<logstore::Pool*>& replicas,
                         ShardId shard, Lsn committed,
                         bool lacks_values = false);

}  // namespace whale::checkers

#endif  // WHALE_SIM_CHECKERS_LOG_IDENTITY_H_
