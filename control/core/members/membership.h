// Which servers can take part in a shard's next configuration.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_MEMBERSHIP_H_
#define WHALE_CONTROL_CORE_MEMBERS_MEMBERSHIP_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

// The stored members that can take part in the next configuration, in stored
// order. Errors: kUnavailable: a member is awaited, or too few are left
// and cannot refill others.
absl::StatusOr<std::vector<uint32_t>> Survivors(const ShardView& view);

// Returns true if the learner lacks the slots that any log needs. Full shards
// beside it keep theirs. Its capacity does not show that: it is never below one
// slot, which a small shard fits into.
bool LacksSlots(const proto::ShardReport& learner,
                const proto::ShardReport& source);

// Returns true if the shard does not fit into the pool of `server`, and is
// better off without it.
bool WouldOverflow(const proto::StoredShard& stored, uint32_t server,
                   const proto::ShardReport& learner,
                   const proto::ShardReport& primary);

// Returns true if `server` lacks so little of the log that it can become a
// member.
bool HasCaughtUp(const ShardView& view, uint32_t server);

// Learners that may become members now.
std::vector<uint32_t> Joining(const ShardView& view);

// Members that the plan moves the shard away from, and that may go now.
std::vector<uint32_t> Leaving(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_MEMBERSHIP_H_
