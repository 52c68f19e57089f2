// What an operator sees of kept logs (logs/kept_logs.h), and how they end.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_RECOVERY_KEPT_POOLS_H_
#define WHALE_CONTROL_CORE_RECOVERY_KEPT_POOLS_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "control/core/recovery/branch_choice.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

inline constexpr char kHowToSaveAKeptPool[] =
    "To save the keys of a kept pool, stop its server if `whale status` says "
    "that it may be stopped, run `whale dump --salvage --pool POOL FILE` "
    "there, and start it again";

// For the status: the kept pools, and how to save and release them. Empty if
// none is kept.
std::string KeptPoolsText(const ShardView& view);

// If `server` is a member, releases the kept pools while the shard serves. If
// its pool has only skipped commits, stops the shard as for any fork. The state
// follows from the stored one. REQUIRES: the shard has no fork. Errors:
// kFailedPrecondition: no pool is kept, or `server` is neither.
absl::StatusOr<BranchChoice> ChooseBesideKeptPools(const ShardView& view,
                                                   uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_KEPT_POOLS_H_
