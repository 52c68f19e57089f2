// Decides which short logs fetch their ends before a cut is stored, and from
// whom (protocol, section 8, "Short logs").
//
// A log that ends below the stored A counts for no later cut. So if a cut were
// stored while only one disk reaches A, the loss of that disk would stop the
// shard, although the other disks may have every acknowledged write.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_SHORT_TAILS_H_
#define WHALE_CONTROL_CORE_LOGS_SHORT_TAILS_H_

#include "control/core/logs/cut.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

// Returns the fetches that `cut` still needs. A short log gets none if it has
// tried all members that have its end.
AwaitsTails PlanTailFetches(const ShardView& view, const Cut& cut);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_SHORT_TAILS_H_
