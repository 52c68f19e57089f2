#include "control/core/recovery/split_rebuild.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

// Absent servers may know more epochs of a child than those that are there.
constexpr uint64_t kChildEpochsSkipped = 1'000'000;

// The highest epoch that anybody knows of a child that is not named.
uint64_t HighestEpochOf(uint32_t child, const proto::StoredState& old,
                        std::span<const proto::ServerReport* const> pools) {
  uint64_t epoch = old.shard_count() == child ? old.canceled_epoch() : 0;
  for (const proto::StoredShard& shard : old.shards()) {
    if (shard.shard() != child) continue;
    epoch = std::max({epoch, shard.epoch(), shard.reserved_epoch()});
  }
  for (const proto::ServerReport* pool : pools) {
    for (const proto::ShardReport& shard : pool->shards()) {
      if (shard.shard() != child) continue;
      epoch = std::max({epoch, shard.epoch(), shard.ended_epoch()});
    }
  }
  return epoch;
}

}  // namespace

std::optional<std::string> NewerSplit(const proto::ServerReport& report,
                                      const proto::StoredState& state) {
  bool is_newer = report.has_shard_counts() &&
                  CountsOf(report.shard_counts()).IsAheadOf(CountsOf(state));
  const auto known = static_cast<uint32_t>(state.shards_size());
  for (const proto::ShardReport& own : report.shards()) {
    const uint64_t epoch = std::max(own.epoch(), own.ended_epoch());
    is_newer |= own.shard() >= known &&
                epoch > (own.shard() == known ? state.canceled_epoch() : 0);
  }
  if (!is_newer) return std::nullopt;
  return absl::StrCat("server ", report.server_id(),
                      " knows of a split that the store does not");
}

void RebuildSplits(const proto::StoredState& old,
                   std::span<const proto::ServerReport* const> pools,
                   proto::StoredState* state) {
  ShardCounts counts = old.shard_count() != 0
                           ? CountsOf(old)
                           : ShardCounts::Unsplit(pools[0]->shard_count());
  for (const proto::ServerReport* pool : pools) {
    const ShardCounts own = CountsOf(pool->shard_counts());
    if (pool->has_shard_counts() && own.is_valid() &&
        (!counts.was_split() || own.IsAheadOf(counts))) {
      counts = own;
    }
  }
  state->set_shard_count(counts.named);
  SetShardCounts(counts, state);
  const uint64_t epoch = HighestEpochOf(counts.named, old, pools);
  state->set_canceled_epoch(epoch == 0 ? 0 : epoch + kChildEpochsSkipped);
  state->clear_split();
  if (counts.kept == counts.named) return;
  // Without a first LSN, the copy restarts.
  proto::StoredSplit* split = state->mutable_split();
  split->set_target_shards(counts.named);
  split->set_child(counts.kept);
  split->set_step(counts.routed == counts.named ? proto::SPLIT_FINISH
                                                : proto::SPLIT_NAME);
}

void AddLostHandovers(uint32_t parent, uint64_t end,
                      std::span<const proto::ServerReport* const> pools,
                      proto::StoredState* state) {
  const ShardCounts counts = CountsOf(*state);
  for (uint32_t child = counts.first; child < counts.kept; ++child) {
    const bool is_known =
        std::any_of(state->handovers().begin(), state->handovers().end(),
                    [&](const auto& known) { return known.child() == child; });
    if (is_known || ParentOf(child, counts.first) != parent) continue;
    proto::Handover* handover = state->add_handovers();
    handover->set_parent(parent);
    handover->set_child(child);
    handover->set_parent_lsn(end);
    for (const proto::ServerReport* pool : pools) {
      for (const proto::Handover& known : pool->witness().handovers()) {
        if (known.child() == child && known.parent() == parent &&
            known.child_lsn() != 0 && known.parent_lsn() <= end) {
          *handover = known;
        }
      }
    }
  }
}

}  // namespace whale::control
