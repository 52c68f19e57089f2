#include "control/core/state/stored_state.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/status_macros.h"
#include "common/version.h"
#include "control/core/state/loss_mark.h"
#include "control/core/state/options.h"
#include "control/core/state/policy.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

absl::Status Contradiction(const std::string& what) {
  return absl::DataLossError(
      absl::StrCat("the configuration store contradicts itself: ", what,
                   ". Restore its newest undamaged copy"));
}

absl::Status CheckShard(const proto::StoredShard& shard, uint32_t number,
                        const std::set<uint32_t>& servers) {
  const std::string name = absl::StrCat("shard ", number);
  if (shard.shard() != number) return Contradiction(name + " is missing");
  if (shard.epoch() == 0) return Contradiction(name + " has no epoch");
  if (shard.members().empty()) return Contradiction(name + " has no members");
  for (const uint32_t member : shard.members()) {
    if (servers.count(member) == 0) {
      return Contradiction(absl::StrCat(name, " has unknown member ", member));
    }
  }
  for (const uint32_t server : shard.placed()) {
    if (servers.count(server) == 0) {
      return Contradiction(
          absl::StrCat(name, " is placed on unknown server ", server));
    }
  }
  if (shard.placed().empty()) return Contradiction(name + " has no place");
  if (shard.start() < shard.committed()) {
    return Contradiction(name + " is cut below what is committed");
  }
  if (shard.reserved_epoch() != 0 && shard.reserved_epoch() <= shard.epoch()) {
    return Contradiction(name + " has reserved an old epoch");
  }
  if (shard.history().empty() ||
      shard.history().rbegin()->epoch() != shard.epoch()) {
    return Contradiction(name + " has a history without its epoch");
  }
  return absl::OkStatus();
}

bool SameHistory(const proto::StoredShard& a, const proto::StoredShard& b) {
  return std::equal(a.history().begin(), a.history().end(), b.history().begin(),
                    b.history().end(), [](const auto& x, const auto& y) {
                      return x.epoch() == y.epoch() && x.start() == y.start();
                    });
}

bool SameConfiguration(const proto::StoredShard& a,
                       const proto::StoredShard& b) {
  return a.committed() == b.committed() && a.start() == b.start() &&
         std::equal(a.members().begin(), a.members().end(), b.members().begin(),
                    b.members().end()) &&
         a.peer_lease_us() == b.peer_lease_us() && SameHistory(a, b) &&
         SamePolicy(a.policy(), b.policy());
}

uint64_t HighestEpoch(const proto::StoredShard& shard) {
  return std::max(shard.epoch(), shard.reserved_epoch());
}

bool StepFits(const proto::StoredState& state, const ShardCounts& counts) {
  const proto::StoredSplit& split = state.split();
  if (!state.has_split()) return counts.named == counts.kept;
  const proto::SplitStep step = split.step();
  const auto reached = [&](proto::SplitStep least) {
    return split.child() + (step >= least ? 1 : 0);
  };
  return proto::SplitStep_IsValid(step) && split.child() >= counts.first &&
         split.child() < split.target_shards() &&
         split.target_shards() <= kMaxSplitShards &&
         counts.named == reached(proto::SPLIT_NAME) &&
         counts.routed == reached(proto::SPLIT_FINISH) &&
         counts.kept == reached(proto::SPLIT_DROP);
}

// Returns what is wrong with the splits in `state`, if anything.
std::optional<std::string> WhySplitsContradict(
    const proto::StoredState& state) {
  const ShardCounts counts = CountsOf(state);
  if (!counts.is_valid() || counts.named != state.shard_count() ||
      !StepFits(state, counts)) {
    return "the step of a split";
  }
  for (const proto::Handover& handover : state.handovers()) {
    if (handover.child() < counts.first || handover.child() >= counts.kept ||
        handover.parent() != ParentOf(handover.child(), counts.first)) {
      return "the list of splits";
    }
  }
  return std::nullopt;
}

}  // namespace

absl::Status CheckStoredState(const proto::StoredState& state) {
  if (!IsReadableVersion(state.cluster_version())) {
    return absl::UnimplementedError(
        WhyUnreadable("the configuration store", state.cluster_version()));
  }
  if (state.revision() == 0) return Contradiction("no revision");
  if (state.cluster_uuid().size() != kUuidBytes) {
    return Contradiction("no cluster uuid");
  }
  const uint32_t shards =
      state.shard_count() + (state.split().step() == proto::SPLIT_COPY ? 1 : 0);
  if (state.shard_count() == 0 || state.shard_count() > kMaxShards ||
      state.shards().size() != static_cast<int>(shards)) {
    return Contradiction("the number of shards");
  }
  if (const auto why = WhySplitsContradict(state)) {
    return Contradiction(*why);
  }
  if (state.segment_bytes() < kMinSegmentBytes) {
    return Contradiction("the size of segments");
  }
  if (state.ring_slots() == 0) return Contradiction("no ring slots");
  std::set<uint32_t> servers;
  for (const proto::StoredServer& server : state.servers()) {
    if (server.server_id() == 0 || !servers.insert(server.server_id()).second) {
      return Contradiction("a server is named twice");
    }
  }
  for (uint32_t s = 0; s < shards; ++s) {
    WHALE_RETURN_IF_ERROR(
        CheckShard(state.shards(static_cast<int>(s)), s, servers));
  }
  return absl::OkStatus();
}

void CheckSuccessor(const proto::StoredState& stored,
                    const proto::StoredState& next) {
  WHALE_CHECK(next.cluster_version() >= stored.cluster_version());
  WHALE_CHECK(next.leader_term() >= stored.leader_term());
  WHALE_CHECK(next.next_client() >= stored.next_client());
  WHALE_CHECK(next.longest_lease_us() >= stored.longest_lease_us());
  WHALE_CHECK(!CountsOf(stored).IsAheadOf(CountsOf(next)));
  WHALE_CHECK(LossMarkOf(next) >= LossMarkOf(stored));
  for (int s = 0; s < std::min(stored.shards_size(), next.shards_size()); ++s) {
    const proto::StoredShard& before = stored.shards(s);
    const proto::StoredShard& after = next.shards(s);
    WHALE_CHECK(after.epoch() >= before.epoch());
    WHALE_CHECK_MSG(HighestEpoch(after) >= HighestEpoch(before),
                    "an epoch must not be reserved twice");
    WHALE_CHECK(after.committed() >= before.committed());
    WHALE_CHECK_MSG(
        after.epoch() != before.epoch() || SameConfiguration(before, after),
        "an epoch must not get a second configuration");
  }
}

}  // namespace whale::control
