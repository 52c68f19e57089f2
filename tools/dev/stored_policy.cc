#include "tools/dev/stored_policy.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/unit_text.h"
#include "control/core/state/next_policy.h"
#include "control/core/state/policy.h"

namespace whale::tools {
namespace {

// Returns the value of each flag that describes a part of the policy.
std::map<std::string, std::string> FlagsOfPolicy(const proto::Policy& policy) {
  const auto time = [](uint64_t us) {
    return absl::FormatDuration(absl::Microseconds(us));
  };
  return {{"mirrors", absl::StrCat(policy.mirrors())},
          {"by-value-max-bytes", policy.by_value_is_chosen()
                                     ? ExactBytes(policy.by_value_max_bytes())
                                     : "auto"},
          {"window-bytes", ExactBytes(policy.window_bytes())},
          {"lease", time(policy.lease_us())},
          {"replace-after", policy.replace_after_us() == 0
                                ? "never"
                                : time(policy.replace_after_us())},
          {"session-lease", time(policy.session_lease_us())},
          {"copy-bytes-per-second", ExactBytes(policy.copy_bytes_per_second())},
          {"min-replicas", absl::StrCat(policy.min_replicas())},
          {"when-full", policy.evicts() ? "evict" : "refuse"},
          {"failover", policy.waits_for_lease() ? "lease" : "fast"},
          {"reads", ReadPolicyName(ReadPolicyOf(policy))},
          {"syncs", policy.syncs_majority() ? "majority" : "all"},
          {"balance", policy.balances_load() ? "load" : "count"}};
}

}  // namespace

absl::StatusOr<std::vector<std::string>> PolicyChanges(
    const control::ClusterOptions& wanted, const std::set<std::string>& given,
    const proto::StoredState& stored) {
  std::vector<std::string> changes;
  if (stored.shards().empty()) return changes;
  const auto refusal = [](const char* flag) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster in --dir was formed with another value of --", flag,
        ", which cannot change; omit that flag, or give another --dir"));
  };
  if (given.contains("key-tags") && wanted.key_tags != stored.key_tags()) {
    return refusal("key-tags");
  }
  if (!control::BeginsAtFirstVersion(wanted, stored)) {
    return refusal("first-version");
  }
  proto::Policy policy = control::PolicyOf(wanted, stored.fabric());
  policy.set_by_value_is_chosen(wanted.by_value_max_bytes.has_value());
  for (const auto& flag : FlagsOfPolicy(policy)) {
    const auto differs = [&](const proto::StoredShard& shard) {
      return FlagsOfPolicy(control::PlannedPolicy(shard))[flag.first] !=
             flag.second;
    };
    if (given.contains(flag.first) &&
        std::ranges::any_of(stored.shards(), differs)) {
      changes.insert(changes.end(), {"--" + flag.first, flag.second});
    }
  }
  return changes;
}

}  // namespace whale::tools
