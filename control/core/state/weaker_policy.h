// What a change of policy takes away from the guarantees.
#ifndef WHALE_CONTROL_CORE_STATE_WEAKER_POLICY_H_
#define WHALE_CONTROL_CORE_STATE_WEAKER_POLICY_H_

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "control/core/state/next_policy.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Returns a warning for each setting that is weaker in some shard.
inline std::set<std::string> WeakerGuarantees(const proto::StoredState& before,
                                              const proto::StoredState& after) {
  std::set<std::string> warnings;
  const auto compare = [&](const char* name, uint64_t old_value,
                           uint64_t value) {
    if (value >= old_value) return;
    warnings.insert(absl::StrCat(
        "durability is lower: ", name, " falls from ", old_value, " to ", value,
        ", so writes may be acknowledged with fewer copies"));
  };
  compare("the number of replicas", before.replicas(), after.replicas());
  for (int s = 0; s < std::min(before.shards_size(), after.shards_size());
       ++s) {
    const proto::Policy& old = PlannedPolicy(before.shards(s));
    const proto::Policy& now = PlannedPolicy(after.shards(s));
    compare("mirrors", old.mirrors(), now.mirrors());
    compare("min_replicas", old.min_replicas(), now.min_replicas());
    compare("by_value_max_bytes", old.by_value_max_bytes(),
            now.by_value_max_bytes());
    if (after.replicas() < before.replicas() &&
        now.min_replicas() == after.replicas()) {
      warnings.insert(absl::StrCat(
          "availability is lower: with a min_replicas of ", now.min_replicas(),
          ", a shard stops whenever one of its servers is down"));
    }
    if (now.syncs_majority() && !old.syncs_majority()) {
      warnings.insert(
          "durability is lower: writes are acknowledged before all disks have "
          "them");
    }
    if (now.evicts() && !old.evicts()) {
      warnings.insert("durability is lower: a full pool now evicts keys");
    }
  }
  return warnings;
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_WEAKER_POLICY_H_
