// Tells whether two logs of a shard have one history (protocol, section 8,
// "Branches"; docs/spec/branches.pml).
//
// An old copy of the store may use an epoch's number a second time, and old
// copies of pools may cut committed records. So epochs have random ids, and
// each log has the ids and cuts of its last ancestors.
//
// Thread-safety: pure functions.
#ifndef WHALE_LOGSTORE_LINEAGE_H_
#define WHALE_LOGSTORE_LINEAGE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "common/ids.h"

namespace whale::logstore {

// The epochs from `first_epoch` on, up to the next entry. One leader has issued
// them, and only the cut of the first can have removed committed records.
struct EpochId {
  Epoch first_epoch;
  uint64_t id = 0;  // never 0
  Lsn start;

  bool operator==(const EpochId&) const = default;
};

// The oldest first. Empty in a log whose epochs all began below version 15.
using Lineage = std::vector<EpochId>;

inline constexpr size_t kMaxLineageEntries = 32;

// Returns 0 if `lineage` begins after `epoch`.
uint64_t IdOf(const Lineage& lineage, Epoch epoch);

// The newest state of a log, or a stored configuration.
struct LogTip {
  Lineage lineage;
  Epoch epoch;
  Lsn committed;
};

// Returns the LSN from which on the two may have different committed records.
// Returns nothing if one continues the other, or if their ids do not tell.
std::optional<Lsn> ForkOf(const LogTip& a, const LogTip& b);

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_LINEAGE_H_
