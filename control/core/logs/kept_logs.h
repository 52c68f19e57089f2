// Decides whether the log of a server that is no member may be overwritten
// (protocol, section 8, "Kept logs"; docs/spec/kept_logs.pml).
//
// A shard may have continued without writes that only an absent server has. So
// a log is overwritten or freed only if the lineage proves that the shard has
// its commits, or if the operator has released it.
//
// Thread-safety: pure functions. Durability: the proof of a loss can be
// forgotten, so the verdict to keep a log is stored.
#ifndef WHALE_CONTROL_CORE_LOGS_KEPT_LOGS_H_
#define WHALE_CONTROL_CORE_LOGS_KEPT_LOGS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "control/core/state/state_writer.h"
#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

enum class LogFate {
  kOrdinary,  // there is no log, or the shard has all its commits
  kKept,
  kReleased,  // it was kept, and its server is still to free it
};

LogFate FateOfLog(const ShardView& view, uint32_t server);

// Returns true if no directive may let the server overwrite or free its log.
bool MustKeepLog(const ShardView& view, uint32_t server);

// The logs that are kept and not released, also those of absent servers.
std::vector<proto::KeptLog> KeptLogsOf(const ShardView& view);

// Returns true if the log differs from `shard` only by commits whose versions
// the shard has skipped. No version has two values then, so the shard serves.
bool HasOnlySkippedCommits(uint32_t server, const proto::ShardReport& log,
                           const proto::StoredShard& shard);

// Stores which logs of `report` are kept, and forgets those that are gone.
void NoteKeptLogs(const proto::ServerReport& report, StateWriter* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_KEPT_LOGS_H_
