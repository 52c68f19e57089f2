// Gives the child of a split an empty log: at first, and when its copy
// restarts. Its members empty their logs as those of a lost shard do
// (lost_shard.h).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_SPLIT_SPLIT_CHILD_H_
#define WHALE_CONTROL_CORE_SPLIT_SPLIT_CHILD_H_

#include <cstdint>
#include <string>

#include "control/core/state/server_list.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns 0 if the shard has no LostWrites.
uint64_t NewestLostEpoch(const proto::StoredShard& shard);

// Begins the copy. `servers`: the primary first.
void AddChild(const ShardView& parent, const ServerList& servers,
              proto::StoredState* state);

// Returns true if the child cannot continue with its log, but enough of its
// servers are there for an empty one.
bool OnlyEmptyChildContinues(const ShardView& child);

// REQUIRES: no takeover is stored, or being stored.
void RestartChild(const ShardView& parent, const ShardView& child,
                  std::string why, proto::StoredState* state);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_SPLIT_SPLIT_CHILD_H_
