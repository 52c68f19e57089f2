#include "control/core/state/policy.h"

#include <google/protobuf/util/field_mask_util.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/by_value.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "control/core/state/server_list.h"
#include "control/core/state/shard_plan.h"

namespace whale::control {

uint64_t DefaultByValueMaxBytes(std::string_view fabric) {
  return ByValueMaxBytesOf(fabric);
}

proto::Policy PolicyOf(const ClusterOptions& options, std::string_view fabric) {
  proto::Policy policy;
  policy.set_mirrors(std::min(options.mirrors, options.replicas - 1));
  policy.set_by_value_max_bytes(
      options.by_value_max_bytes.value_or(DefaultByValueMaxBytes(fabric)));
  policy.set_window_bytes(options.window_bytes);
  policy.set_lease_us(options.lease_us);
  policy.set_replace_after_us(options.replace_after_us);
  policy.set_balances_load(options.balances_load);
  policy.set_session_lease_us(options.session_lease_us);
  policy.set_copy_bytes_per_second(options.copy_bytes_per_second);
  policy.set_evicts(options.evicts);
  if (options.waits_for_lease) policy.set_waits_for_lease(true);
  if (options.reads == ReadPolicy::kConfirmed) policy.set_confirms_reads(true);
  if (options.reads == ReadPolicy::kLeased) policy.set_leases_reads(true);
  if (options.syncs_majority) policy.set_syncs_majority(true);
  policy.set_min_replicas(
      options.min_replicas.value_or(options.replicas >= 3 ? 2 : 1));
  return policy;
}

proto::Policy PolicyForReplicas(proto::Policy policy, uint32_t from,
                                uint32_t to) {
  WHALE_CHECK(from > 0 && to > 0);
  const proto::Policy before = PolicyOf({.replicas = from}, "");
  const proto::Policy after = PolicyOf({.replicas = to}, "");
  policy.set_mirrors(policy.mirrors() == before.mirrors()
                         ? after.mirrors()
                         : std::min(policy.mirrors(), to - 1));
  policy.set_min_replicas(policy.min_replicas() == before.min_replicas()
                              ? after.min_replicas()
                              : std::min(policy.min_replicas(), to));
  return policy;
}

absl::Status CheckOptions(const ClusterOptions& options) {
  if (options.replicas < 1 || options.replicas > kMaxReplicas) {
    return absl::InvalidArgumentError(
        absl::StrCat("replicas is ", options.replicas,
                     "; it must be from 1 to ", kMaxReplicas));
  }
  if (options.shard_count > kMaxShards) {
    return absl::InvalidArgumentError(
        absl::StrCat("shard count is ", options.shard_count,
                     "; it must be from 1 to ", kMaxShards));
  }
  if (options.segment_bytes != 0 && options.segment_bytes < kMinSegmentBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("segments of ", options.segment_bytes,
                     " bytes are too small; at least ", kMinSegmentBytes));
  }
  if (options.primaries_on > options.replicas) {
    return absl::InvalidArgumentError(
        absl::StrCat("primaries are to be on server ", options.primaries_on,
                     ", but the servers are 1 to ", options.replicas));
  }
  return CheckPolicy(PolicyOf(options, "shm"), options.replicas);
}

absl::Status CheckPolicy(const proto::Policy& policy, uint32_t replicas) {
  if (policy.mirrors() >= replicas) {
    return absl::InvalidArgumentError(
        absl::StrCat("mirrors is ", policy.mirrors(), "; with ", replicas,
                     " replicas it must be less than ", replicas));
  }
  if (policy.lease_us() < kMinLeaseUs || policy.lease_us() > kMaxLeaseUs) {
    return absl::InvalidArgumentError(
        absl::StrCat("lease is ", policy.lease_us(), " us; it must be from ",
                     kMinLeaseUs, " (100 ms) to ", kMaxLeaseUs, " (60 s)"));
  }
  if (policy.replace_after_us() != 0 &&
      policy.replace_after_us() < kMinReplaceAfterUs) {
    return absl::InvalidArgumentError(
        absl::StrCat("replace-after is ", policy.replace_after_us(),
                     " us; it must be at least 1 s, or never"));
  }
  if (policy.session_lease_us() < kMinSessionLeaseUs) {
    return absl::InvalidArgumentError(absl::StrCat(
        "session lease is ", policy.session_lease_us(),
        " us; it must be at least ", kMinSessionLeaseUs, " (100 ms)"));
  }
  if (policy.window_bytes() < kMinWindowBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("window is ", policy.window_bytes(),
                     " bytes; it must be at least ", kMinWindowBytes));
  }
  if (policy.copy_bytes_per_second() < kMinCopyBytesPerSecond) {
    return absl::InvalidArgumentError(absl::StrCat(
        "copies are limited to ", policy.copy_bytes_per_second(),
        " bytes per second; it must be at least ", kMinCopyBytesPerSecond));
  }
  if (policy.min_replicas() < 1 || policy.min_replicas() > replicas) {
    return absl::InvalidArgumentError(
        absl::StrCat("min_replicas is ", policy.min_replicas(),
                     "; it must be from 1 to ", replicas));
  }
  return absl::OkStatus();
}

proto::Policy Completed(const proto::Policy& wanted,
                        const proto::Policy& current) {
  proto::Policy policy = wanted;
  if (policy.window_bytes() == 0) {
    policy.set_window_bytes(current.window_bytes());
  }
  if (policy.lease_us() == 0) policy.set_lease_us(current.lease_us());
  if (policy.session_lease_us() == 0) {
    policy.set_session_lease_us(current.session_lease_us());
  }
  if (policy.copy_bytes_per_second() == 0) {
    policy.set_copy_bytes_per_second(current.copy_bytes_per_second());
  }
  if (policy.min_replicas() == 0) {
    policy.set_min_replicas(current.min_replicas());
  }
  if (!policy.has_confirms_reads() && current.confirms_reads()) {
    policy.set_confirms_reads(true);
  }
  if (!policy.has_leases_reads() && current.leases_reads()) {
    policy.set_leases_reads(true);
  }
  if (!policy.has_syncs_majority() && current.syncs_majority()) {
    policy.set_syncs_majority(true);
  }
  if (!policy.has_waits_for_lease() && current.waits_for_lease()) {
    policy.set_waits_for_lease(true);
  }
  return policy;
}

absl::StatusOr<proto::Policy> WithFieldsOf(
    const proto::SetPolicyRequest& request, proto::Policy policy) {
  using google::protobuf::util::FieldMaskUtil;
  google::protobuf::FieldMask mask;
  for (const std::string& field : request.fields()) {
    if (proto::Policy::descriptor()->FindFieldByName(field) == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(
          "this coordinator's policies have no field \"", field.substr(0, 64),
          "\"; check the name, or upgrade the coordinators first"));
    }
    mask.add_paths(field);
  }
  FieldMaskUtil::MergeMessageTo(request.policy(), mask, {}, &policy);
  return policy;
}

std::vector<std::string> IgnoredPolicyFlags(const ClusterOptions& options,
                                            const std::set<std::string>& given,
                                            const proto::StoredState& state) {
  const proto::Policy& stored = state.policy();
  const proto::Policy asked = PolicyOf(options, "");
  const std::pair<const char*, bool> differences[] = {
      {"mirrors", asked.mirrors() != stored.mirrors()},
      {"by-value-max-bytes",
       options.by_value_max_bytes &&
           asked.by_value_max_bytes() != stored.by_value_max_bytes()},
      {"window-bytes", asked.window_bytes() != stored.window_bytes()},
      {"lease", asked.lease_us() != stored.lease_us()},
      {"replace-after", asked.replace_after_us() != stored.replace_after_us()},
      {"balance", asked.balances_load() != stored.balances_load()},
      {"session-lease", asked.session_lease_us() != stored.session_lease_us()},
      {"copy-bytes-per-second",
       asked.copy_bytes_per_second() != stored.copy_bytes_per_second()},
      {"min-replicas", asked.min_replicas() != stored.min_replicas()},
      {"failover", asked.waits_for_lease() != stored.waits_for_lease()},
      {"reads", options.reads != ReadPolicyOf(stored)},
      {"syncs", asked.syncs_majority() != stored.syncs_majority()},
      {"when-full", asked.evicts() != stored.evicts()}};
  std::vector<std::string> warnings;
  for (const auto& [flag, differs] : differences) {
    if (!differs || !given.contains(flag)) continue;
    warnings.push_back(absl::StrCat(
        "--", flag,
        " has no effect: the stored cluster has another value; change that "
        "with `whale admin set-policy --",
        flag, "`"));
  }
  if (!BeginsAtFirstVersion(options, state)) {
    warnings.emplace_back(
        "--first-version has no effect: the stored cluster has begun with "
        "lower versions; the flag applies only to a new cluster");
  }
  return warnings;
}

bool BeginsAtFirstVersion(const ClusterOptions& options,
                          const proto::StoredState& state) {
  return std::ranges::all_of(state.shards(), [&](const auto& shard) {
    return std::max(shard.start(), shard.reached()) >= options.first_version;
  });
}

namespace {

bool NamesField(const proto::SetPolicyRequest& request, const char* field) {
  return std::ranges::count(request.fields(), field) != 0;
}

// Copies the fields that take effect without a new configuration.
void CopyImmediateFields(const proto::Policy& from, proto::Policy* to) {
  to->set_copy_bytes_per_second(from.copy_bytes_per_second());
  to->set_by_value_is_chosen(from.by_value_is_chosen());
  to->set_replace_after_us(from.replace_after_us());
  to->set_balances_load(from.balances_load());
}

// The policy that `request` asks for in place of `current`.
absl::StatusOr<proto::Policy> Requested(const proto::SetPolicyRequest& request,
                                        const proto::Policy& current,
                                        const proto::StoredState& state) {
  proto::Policy policy = Completed(request.policy(), state.policy());
  if (!request.fields().empty()) {
    proto::Policy kept = Completed(current, state.policy());
    kept.set_confirms_reads(current.confirms_reads());
    // Other policies stay without this field, which 0.21.0 does not know.
    if (kept.leases_reads()) kept.set_leases_reads(current.leases_reads());
    kept.set_syncs_majority(current.syncs_majority());
    kept.set_waits_for_lease(current.waits_for_lease());
    WHALE_ASSIGN_OR_RETURN(policy, WithFieldsOf(request, std::move(kept)));
  }
  if (NamesField(request, "by_value_max_bytes")) {
    policy.set_by_value_is_chosen(true);
  } else if (NamesField(request, "by_value_is_chosen") &&
             !policy.by_value_is_chosen()) {
    policy.set_by_value_max_bytes(ByValueMaxBytesOf(state.fabric()));
  }
  WHALE_RETURN_IF_ERROR(CheckPolicy(policy, state.replicas()));
  return policy;
}

bool AsksForOneReplica(const proto::SetPolicyRequest& request) {
  return request.policy().min_replicas() == 1 && NamesMinReplicas(request);
}

bool IsPlannedForAll(const proto::SetPolicyRequest& request,
                     const proto::StoredState& state) {
  return std::ranges::all_of(state.shards(), [&](const auto& shard) {
    // The request also gives a consent, which the policy does not show.
    const bool lacks_consent = AsksForOneReplica(request) &&
                               shard.epoch() == request.if_epoch() &&
                               shard.consent_epoch() != shard.epoch();
    return !NamesShard(request, shard.shard()) ||
           (!lacks_consent && IsPlanned(request, shard, state).value_or(false));
  });
}

}  // namespace

bool NamesMinReplicas(const proto::SetPolicyRequest& request) {
  return request.fields().empty() || NamesField(request, "min_replicas");
}

bool NamesShard(const proto::SetPolicyRequest& request, uint32_t shard) {
  return request.shards().empty() || Contains(request.shards(), shard);
}

absl::StatusOr<bool> IsPlanned(const proto::SetPolicyRequest& request,
                               const proto::StoredShard& shard,
                               const proto::StoredState& state) {
  const proto::Policy& planned = PlannedPolicy(shard);
  WHALE_ASSIGN_OR_RETURN(const proto::Policy asked,
                         Requested(request, planned, state));
  return SamePolicy(asked, planned) &&
         asked.replace_after_us() == planned.replace_after_us() &&
         asked.balances_load() == planned.balances_load() &&
         asked.copy_bytes_per_second() == planned.copy_bytes_per_second() &&
         asked.by_value_is_chosen() == planned.by_value_is_chosen();
}

absl::StatusOr<std::string> PlanPolicy(const proto::SetPolicyRequest& request,
                                       proto::StoredState* state) {
  for (const uint32_t s : request.shards()) {
    if (s >= static_cast<uint32_t>(state->shards_size())) {
      return absl::InvalidArgumentError(absl::StrCat("there is no shard ", s,
                                                     "; the shards are 0 to ",
                                                     state->shards_size() - 1));
    }
  }
  proto::StoredState next = *state;
  if (request.shards().empty() || request.fields().empty()) {
    WHALE_ASSIGN_OR_RETURN(const proto::Policy policy,
                           Requested(request, state->policy(), *state));
    if (request.shards().empty()) *next.mutable_policy() = policy;
  }
  for (proto::StoredShard& shard : *next.mutable_shards()) {
    if (!NamesShard(request, shard.shard())) continue;
    if (const absl::Status claim = ClaimEpoch(request.if_epoch(), &shard);
        !claim.ok()) {
      // The retry of an accepted request finds its own claim, or a later epoch.
      if (IsPlannedForAll(request, *state)) return "the policy is accepted";
      return claim;
    }
    WHALE_ASSIGN_OR_RETURN(const proto::Policy policy,
                           Requested(request, PlannedPolicy(shard), *state));
    if (AsksForOneReplica(request)) shard.set_consent_epoch(shard.epoch());
    next.set_longest_lease_us(
        std::max(next.longest_lease_us(), policy.lease_us()));
    CopyImmediateFields(policy, shard.mutable_policy());
    if (!policy.balances_load()) shard.clear_chosen_primary();
    SetPlannedPolicy(policy, &shard);
  }
  *state = std::move(next);
  return "the policy is accepted";
}

}  // namespace whale::control
