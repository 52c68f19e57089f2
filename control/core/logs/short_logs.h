// Decides how much of a log a cut must keep although some members lack it
// (protocol, section 8, "Short logs").
//
// A restarted member cannot tell a corrupt record at the end of its log from a
// torn one, or an old copy of its pool from the newest. So the end of its log
// does not prove that nothing committed after it.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_SHORT_LOGS_H_
#define WHALE_CONTROL_CORE_LOGS_SHORT_LOGS_H_

#include <cstdint>
#include <vector>

#include "control/core/logs/completeness.h"
#include "control/core/logs/holding.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns A: all records that may have committed and that one of `complete` has
// announced are below it. `complete`: those of `members` that are intact and
// complete; at least one. `known_committed`: all below it has committed.
uint64_t ReachOfCommits(const std::vector<Holding>& complete,
                        const std::vector<SealedMember>& members,
                        const proto::StoredShard& stored, uint64_t first_lsn,
                        uint64_t known_committed);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_SHORT_LOGS_H_
