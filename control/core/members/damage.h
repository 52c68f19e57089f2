// Members whose log is damaged while they serve: when a change excludes them,
// and when it has to wait (protocol, section 8, "Corruption").
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_DAMAGE_H_
#define WHALE_CONTROL_CORE_MEMBERS_DAMAGE_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "control/core/view/shard_view.h"

namespace whale::control {

// The first member that found damage in the stored epoch; 0: none.
uint32_t DamagedMember(const ShardView& view);

// Members that a change beginning now would find undamaged and complete.
uint32_t WholeMembers(const ShardView& view);

// How many members must be whole for a change in which `joining` learners
// become members. Learners have caught up, so they may replace damaged members.
uint32_t LeastWhole(const ShardView& view, size_t joining);

// Returns true if a member is damaged and a change would find too few whole
// members: it would stop a shard that serves, and could not end.
bool DamageForbidsChange(const ShardView& view);

// Why a change should exclude a damaged member; none: not yet. REQUIRES: a
// member is damaged.
std::optional<std::string> WhyReplaceDamaged(const ShardView& view);

// The pauses after a cut, which excludes members that found damage while they
// served: they have to wait before they become members again.
Pauses PausesAfterDamage(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_DAMAGE_H_
