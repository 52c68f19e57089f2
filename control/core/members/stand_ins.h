// Servers that keep a replica until its successor has come (protocol, section
// 8, "Moving replicas").
//
// A plan says where replicas are to be, not that they are there. A server from
// which it has moved a shard is *outgoing* until all placed servers are
// members. If it drops out of the configuration before that, for example by a
// restart, it learns and joins again.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_STAND_INS_H_
#define WHALE_CONTROL_CORE_MEMBERS_STAND_INS_H_

#include <cstdint>
#include <vector>

#include "control/core/view/shard_view.h"

namespace whale::control {

// Servers that are to become members: the placed ones, and as many outgoing
// ones as the shard is missing replicas. A server with a kept log is none.
std::vector<uint32_t> Learners(const ShardView& view);
bool IsLearner(const ShardView& view, uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_STAND_INS_H_
