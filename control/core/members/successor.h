// Lets the next primary sort its keys before a planned handover, so that scans
// continue without a pause (protocol, section 8, "Scans and handovers").
//
// This only delays a change that nothing has forced. If another member leads in
// the end, that member sorts at its first scan.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_SUCCESSOR_H_
#define WHALE_CONTROL_CORE_MEMBERS_SUCCESSOR_H_

#include <cstdint>

#include "control/core/view/shard_view.h"

namespace whale::control {

// Returns the backup that is about to take over from a primary with sorted
// keys, or 0 if there is none.
uint32_t SuccessorThatSorts(const ShardView& view);

// Returns true if planned changes should wait until that backup has sorted.
bool AwaitsSortedKeys(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_SUCCESSOR_H_
