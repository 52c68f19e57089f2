// An orderly stop: which shards a stopping server leaves, and when it may exit
// (protocol, section 8, "An orderly stop").
//
// The server serves on until a change removes it. It takes part in that change,
// so it counts for the cut, and nobody waits for its lease. It stays in the
// plan, keeps its log, and returns as a learner.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_HAND_OVER_H_
#define WHALE_CONTROL_CORE_MEMBERS_HAND_OVER_H_

#include <cstdint>
#include <vector>

#include "control/core/view/shard_state.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// The stopping members that the next change removes: all of them, or none.
std::vector<uint32_t> HandingOver(const ShardView& view);

// Returns true if a stopping member cannot leave yet, but probably soon.
bool AwaitsHandOver(const ShardView& view);

// Returns true if the shard gains by the stopping `server` not exiting yet.
bool NeedsStopping(const ShardView& view, const ServerState& server);

// Returns true if a stopping server may wait for what `server` reports of the
// shard.
bool TakesOver(const ShardView& view, uint32_t server);

// A primary that stops, is to leave or is in maintenance stays if nobody else
// has all values, and under load nobody ever would. Then `next` makes all
// backups mirrors, for one epoch.
void MirrorAllIfPrimaryStays(const Change& change, proto::StoredShard* next);

// Returns true during that epoch. The change that removes the primary ends it.
bool MirrorsForLeavingPrimary(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_HAND_OVER_H_
