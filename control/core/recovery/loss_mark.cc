#include "control/core/recovery/loss_mark.h"

#include <algorithm>
#include <map>
#include <optional>

#include "common/planted_bug.h"
#include "common/version.h"
#include "control/core/lost_shard.h"
#include "control/core/volume_rules.h"
#include "logstore/history_message.h"
#include "proto/shard_counts.h"

namespace whale::control {
namespace {

uint64_t LostEpochOf(const proto::StoredShard& shard) {
  uint64_t epoch = shard.proven_loss_epoch();
  for (const proto::LostWrites& writes : shard.lost()) {
    if (IsLoss(writes)) epoch = std::max(epoch, writes.epoch());
  }
  return epoch;
}

// What the child of a split loses before it takes over, it copies again.
int ShardsWithKeys(const proto::StoredState& state) {
  return std::min(static_cast<int>(CountsOf(state).kept), state.shards_size());
}

std::optional<uint64_t> MarkKnownTo(const proto::ServerReport& report) {
  if (Planted("loss-mark-forgotten")) return 0;
  if (report.pool_version() < kVersion13 && !report.witness().has_loss_mark()) {
    return std::nullopt;
  }
  return std::max(report.loss_mark(), report.witness().loss_mark());
}

bool HasCutCommits(const proto::ShardReport& own,
                   const proto::StoredShard& shard) {
  const uint64_t newest = std::max(shard.epoch(), shard.reserved_epoch());
  if (shard.has_fork() || own.damaged() || own.epoch() == 0 ||
      own.epoch() >= newest || own.epoch() < LostEpochOf(shard)) {
    return false;
  }
  const uint64_t committed = std::min(own.committed(), own.announced());
  for (const proto::LostWrites& writes : shard.lost()) {
    if (writes.epoch() <= own.epoch()) continue;
    // The server went on in an epoch that the recovery has skipped.
    return writes.only_skipped() && committed > writes.begin() &&
           own.epoch() + kEpochsSkipped >= writes.epoch();
  }
  return Lsn(committed) >
         logstore::HistoryFrom(shard.history()).EndOfLogIn(Epoch(own.epoch()));
}

// Each loss leaves a trace, except in a pool whose disk no longer lags: a
// recovery skips epochs, and a shard that is declared lost skips versions.
bool MayHaveLostSince(const proto::StoredShard& old,
                      const proto::ServerReport& pool,
                      const proto::ShardReport& own) {
  const uint64_t skipped_bytes = kSegmentsSkipped * pool.segment_bytes();
  return DiskMayLag(pool) || own.epoch() >= old.epoch() + kEpochsSkipped ||
         own.announced() >= old.start() + skipped_bytes;
}

// No shard has lost writes in an epoch above its newest.
uint64_t MaxRiseSince(const proto::StoredState& old,
                      std::span<const proto::ServerReport* const> pools) {
  std::map<uint32_t, uint64_t> rises;
  for (const proto::ServerReport* pool : pools) {
    for (const proto::ShardReport& own : pool->shards()) {
      const auto number = static_cast<int>(own.shard());
      const proto::StoredShard& before =
          number < old.shards_size() ? old.shards(number)
                                     : proto::StoredShard::default_instance();
      if (own.epoch() <= before.epoch() ||
          !MayHaveLostSince(before, *pool, own)) {
        continue;
      }
      uint64_t& rise = rises[own.shard()];
      rise = std::max(rise,
                      own.epoch() - std::min(own.epoch(), LostEpochOf(before)));
    }
  }
  uint64_t sum = 0;
  for (const auto& [shard, rise] : rises) sum += rise;
  return sum;
}

}  // namespace

uint64_t LossMarkOf(const proto::StoredState& state) {
  uint64_t mark = state.loss_base();
  for (int s = 0; s < ShardsWithKeys(state); ++s) {
    mark += LostEpochOf(state.shards(s));
  }
  return mark;
}

void AddLossMark(const proto::StoredState& state, proto::ClusterMap* map) {
  for (int s = 0; s < std::min(ShardsWithKeys(state), map->shards_size());
       ++s) {
    map->mutable_shards(s)->set_lost_epoch(LostEpochOf(state.shards(s)) +
                                           (s == 0 ? state.loss_base() : 0));
  }
}

void RaiseLossMark(uint64_t mark, proto::StoredState* state) {
  const uint64_t present = LossMarkOf(*state);
  if (mark > present) state->set_loss_base(state->loss_base() + mark - present);
}

void NoteLosses(const proto::ServerReport& report, StateWriter* state) {
  const uint64_t known = MarkKnownTo(report).value_or(0);
  if (known != 0 && known > LossMarkOf(state->wanted())) {
    RaiseLossMark(known, state->Edit());
  }
  for (const proto::ShardReport& own : report.shards()) {
    const auto number = static_cast<int>(own.shard());
    if (number >= ShardsWithKeys(state->wanted()) ||
        !HasCutCommits(own, state->wanted().shards(number))) {
      continue;
    }
    proto::StoredShard* shard = state->Edit()->mutable_shards(number);
    shard->set_proven_loss_epoch(std::max(shard->epoch(), own.epoch() + 1));
  }
}

RecoveredMark RecoverMark(const proto::StoredState& old,
                          std::span<const proto::ServerReport* const> pools) {
  RecoveredMark recovered{.mark = LossMarkOf(old), .is_exact = false};
  for (const proto::ServerReport* pool : pools) {
    const std::optional<uint64_t> known = MarkKnownTo(*pool);
    recovered.mark = std::max(recovered.mark, known.value_or(0));
    recovered.is_exact |= known.has_value();
  }
  if (!recovered.is_exact) recovered.mark += MaxRiseSince(old, pools);
  return recovered;
}

}  // namespace whale::control
