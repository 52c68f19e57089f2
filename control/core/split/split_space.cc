#include "control/core/split/split_space.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/restart_advice.h"
#include "control/core/plan/capacity.h"
#include "control/core/state/shard_plan.h"
#include "logstore/pool_shares.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

// Up to this fullness, in percent, a replica gives slots to others.
constexpr uint64_t kMaxPercentOfGiver = 85;
// A child must begin below the fullness at which puts are refused.
constexpr uint64_t kMaxPercentOfChild = 90;

// A cache deletes keys until they fit.
uint64_t SlotsNeeded(const proto::StoredState& state,
                     const proto::StoredShard& shard, uint64_t live_bytes,
                     uint64_t max_percent) {
  const uint64_t slot_bytes = state.segment_bytes() * max_percent / 100;
  const uint64_t filled =
      shard.policy().evicts() ? 0 : (live_bytes + slot_bytes - 1) / slot_bytes;
  return std::max<uint64_t>(logstore::kMinShareSlots,
                            logstore::kReservedSlots + filled);
}

}  // namespace

uint64_t LiveBytesOf(const ClusterView& cluster,
                     const proto::StoredShard& shard) {
  uint64_t bytes = 0;
  for (const uint32_t member : shard.members()) {
    const proto::ShardReport* report =
        cluster.registry.FindShard(member, shard.shard());
    if (report != nullptr) bytes = std::max(bytes, report->live_bytes());
  }
  return bytes;
}

SplitSpace::SplitSpace(const ClusterView& cluster) : cluster_(cluster) {
  for (const proto::StoredShard& shard : cluster.wanted.shards()) {
    live_bytes_.push_back(LiveBytesOf(cluster, shard));
  }
}

void SplitSpace::Halve(uint32_t parent) {
  const uint64_t half = live_bytes_[parent] / 2;
  live_bytes_[parent] = half;
  live_bytes_.push_back(half);
}

absl::Status SplitSpace::Check(const proto::StoredState& state,
                               uint32_t server) const {
  const ServerState* known = cluster_.registry.Find(server);
  if (known == nullptr) return absl::OkStatus();
  const ShardCounts counts = CountsOf(state);
  const uint32_t child = state.shard_count();
  auto slots = static_cast<uint32_t>(known->report.pool_segments());
  std::vector<double> widths;
  std::vector<uint64_t> needed;
  std::vector<uint64_t> written;  // by kept logs
  for (const proto::StoredShard& shard : state.shards()) {
    if (!Contains(shard.placed(), server) &&
        !Contains(shard.members(), server) && !IsPoolKept(shard, server)) {
      continue;
    }
    widths.push_back(counts.Width(shard.shard()));
    needed.push_back(SlotsNeeded(state, shard, live_bytes_[shard.shard()],
                                 kMaxPercentOfGiver));
    written.push_back(SlotsOfKeptLog(state, cluster_.registry, shard, server));
    // The area of a later shard takes a slot.
    if (shard.shard() >= known->report.shard_count() && slots > 0) --slots;
  }
  const std::vector<uint32_t> before = logstore::ShareSlots(slots, widths);
  slots -= std::min(slots, 1U);
  widths.push_back(counts.Width(child));
  const std::vector<uint32_t> after = logstore::ShareSlots(slots, widths);
  uint64_t left = slots;
  for (size_t i = 0; i < needed.size(); ++i) {
    const uint64_t kept = std::max<uint64_t>(
        {after[i], std::min<uint64_t>(needed[i], before[i]), written[i]});
    left -= std::min(left, kept);
  }
  const uint64_t available = std::min<uint64_t>(left, after.back());
  const uint32_t parent = ParentOf(child, counts.first);
  const uint64_t wanted =
      SlotsNeeded(state, state.shards(static_cast<int>(parent)),
                  live_bytes_[parent] / 2, kMaxPercentOfChild);
  if (available >= wanted) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "server ", server, " has no free space for shard ", child,
      ", which needs ", wanted * state.segment_bytes() >> 20U,
      " MiB and would get ", available * state.segment_bytes() >> 20U,
      " MiB: add servers first (`whale admin add-server`), give it a "
      "larger --pool-bytes, or ask for fewer shards" WHALE_RESTART_CONDITION));
}

}  // namespace whale::control
