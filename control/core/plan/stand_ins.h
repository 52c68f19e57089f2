// Servers that keep a replica until its successor has come (protocol, section
// 8, "Moving replicas").
//
// A plan says where replicas are to be, not that they are there. A server from
// which it has moved a shard is *outgoing* until all placed servers are
// members. If it drops out of the configuration before that, for example by a
// restart, it learns and joins again.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_STAND_INS_H_
#define WHALE_CONTROL_CORE_PLAN_STAND_INS_H_

#include <cstdint>
#include <vector>

#include "control/core/shard_view.h"
#include "proto/control.pb.h"

namespace whale::control {

// Returns true if a placed server is no member yet.
bool AwaitsPlaced(const proto::StoredShard& shard);

// Sets `next->outgoing`. `next` is `before` with other places or members.
void UpdateOutgoing(const proto::StoredShard& before, proto::StoredShard* next);

// Returns true if some shard counts on the server, or may need its values.
bool IsNeeded(const proto::StoredState& state, uint32_t server);

// Servers that are to become members: the placed ones, and as many outgoing
// ones as the shard is missing replicas.
std::vector<uint32_t> Learners(const ShardView& view);
bool IsLearner(const ShardView& view, uint32_t server);

// Returns false for a server that was added and has not reported yet.
bool HasEverCome(const proto::StoredState& state, uint32_t id);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_STAND_INS_H_
