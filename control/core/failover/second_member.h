// Lets a shard with too few survivors continue without an operator: a survivor
// refills another server (protocol, section 8, "Refilling a second member";
// docs/spec/second_member.pml).
//
// The survivors seal, the other server copies the log up to the cut, and only
// then is a configuration stored. Until that moment, an absent member counts if
// it returns.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_FAILOVER_SECOND_MEMBER_H_
#define WHALE_CONTROL_CORE_FAILOVER_SECOND_MEMBER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/shard_view.h"

namespace whale::control {

// The servers that `survivors` could refill: learners, and members that are
// back with another pool. If these are too few, also members whose pools are
// not complete.
std::vector<uint32_t> RefillTargets(const ShardView& view,
                                    const std::vector<uint32_t>& survivors);

// Returns `members` without those whose pools are not complete, if the rest can
// refill others. Otherwise returns nothing.
std::vector<uint32_t> SourcesForRefill(const ShardView& view,
                                       std::vector<uint32_t> members);

// Returns true if `survivors` could refill a server, if there were one.
bool HasRefillSource(const ShardView& view,
                     const std::vector<uint32_t>& survivors);

// Returns true if a change may begin with these few survivors.
bool MayRefill(const ShardView& view, const std::vector<uint32_t>& survivors);

// REQUIRES: the survivors have sealed. Errors: kFailedPrecondition: none of
// them can be the source.
absl::StatusOr<Refill> PlanRefill(const ShardView& view, const Change& change);

// Returns those of `servers` that have everything, and may become members.
std::vector<uint32_t> Refilled(const ShardView& view, const Refill& refill,
                               const std::vector<uint32_t>& servers);

// Null: no server is being refilled.
const Refill* RefillUnderWay(const ShardView& view);

// For the status.
std::string RefillText(const ShardView& view, const Refill& refill);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_FAILOVER_SECOND_MEMBER_H_
