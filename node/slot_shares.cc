#include "node/slot_shares.h"

#include <algorithm>

#include "common/rare_branch.h"
#include "logstore/pool_shares.h"

namespace whale::node {
namespace {

// Between two looks, while no slot has to move.
constexpr int64_t kPauseNs = 10'000'000;
// A learner has so long to use the slots of one released log.
constexpr int64_t kFreeNextNs = 1'000'000'000;

bool IsOverfull(const Replica& replica) {
  return replica.state().space.fullness() > 1000;
}

// Such a child cannot go back, and nobody can delete its keys before it has
// them all. So it gets the slots that it needs, whatever its share is.
bool IsBeingHandedKeys(const logstore::Pool& pool, const Replica& replica) {
  const uint32_t shard = replica.shard().value();
  return shard >= pool.shard_counts().kept && shard < pool.shard_counts().named;
}

// Their history for watches must not keep the others from sparing slots.
void TellWhetherSlotsAreNeeded(
    const logstore::Pool& pool,
    const std::vector<std::unique_ptr<Replica>>& replicas) {
  const bool are_needed =
      std::ranges::any_of(replicas, [&](const auto& replica) {
        return replica->IsOutOfRoom() ||
               (!replica->is_absent() && IsBeingHandedKeys(pool, *replica) &&
                IsOverfull(*replica));
      });
  for (const auto& replica : replicas) {
    replica->set_neighbor_needs_slots(are_needed);
  }
}

}  // namespace

// Nobody cleans a released log, and it stays until its shard is whole
// elsewhere. That may need the slots of a log which waits for the learner here.
void SlotShares::MakeRoomForLearners(
    const std::vector<std::unique_ptr<Replica>>& replicas) {
  if (runtime_->now_ns < free_at_ns_ ||
      std::none_of(replicas.begin(), replicas.end(), [](const auto& replica) {
        return replica->IsOutOfRoom();
      })) {
    return;
  }
  free_at_ns_ = runtime_->now_ns + kFreeNextNs;
  for (const auto& replica : replicas) {
    if (replica->GiveUpReleasedLog()) return;
  }
}

void SlotShares::MakeAreas(
    const std::vector<std::unique_ptr<Replica>>& replicas) {
  logstore::Pool& pool = *runtime_->pool;
  for (const auto& replica : replicas) {
    if (!replica->WantsArea()) continue;
    ShardId donor;
    uint32_t most_free = 0;
    for (const auto& other : replicas) {
      const uint32_t free = pool.free_slots(other->shard());
      if (free <= most_free || !other->CanSpareSlot()) continue;
      most_free = free;
      donor = other->shard();
    }
    if (most_free > 0 && pool.CheckCanAddArea(replica->shard()).ok()) {
      pool.AddArea(replica->shard(), donor);
    }
    replica->OnAreaSought();
  }
}

// A replica that waits for its area counts, too: others must shrink for it.
std::vector<uint32_t> SlotShares::SetShares(
    const std::vector<std::unique_ptr<Replica>>& replicas) const {
  const logstore::Pool& pool = *runtime_->pool;
  uint32_t all = 0;
  uint32_t areas = 0;
  std::vector<Replica*> holders;
  std::vector<double> widths;
  for (const auto& replica : replicas) {
    if (!pool.CanHold(replica->shard())) continue;
    all += pool.quota(replica->shard());
    if (replica->is_absent() && !replica->WantsArea()) continue;
    areas += replica->WantsArea() ? 1 : 0;
    holders.push_back(replica.get());
    widths.push_back(pool.shard_counts().Width(replica->shard().value()));
  }
  const std::vector<uint32_t> shares =
      logstore::ShareSlots(all - std::min(all, areas), widths);
  std::vector<uint32_t> by_shard(replicas.size());
  for (size_t i = 0; i < holders.size(); ++i) {
    holders[i]->set_share(shares[i]);
    by_shard[holders[i]->shard().value()] = shares[i];
  }
  return by_shard;
}

void SlotShares::Turn(const std::vector<std::unique_ptr<Replica>>& replicas) {
  logstore::Pool& pool = *runtime_->pool;
  if (runtime_->now_ns < next_ns_ || !pool.slots_can_move()) return;
  next_ns_ = runtime_->now_ns + kPauseNs;
  MakeRoomForLearners(replicas);
  TellWhetherSlotsAreNeeded(pool, replicas);
  const std::vector<uint32_t> shares = SetShares(replicas);
  MakeAreas(replicas);
  const Replica* taker = nullptr;
  const Replica* giver = nullptr;
  // Slots above the share.
  int64_t least = INT64_MAX;
  int64_t most = INT64_MIN;
  for (const auto& replica : replicas) {
    if (!pool.CanHold(replica->shard())) continue;
    const uint32_t slots = pool.quota(replica->shard());
    int64_t surplus = UINT32_MAX;  // nobody needs the slots of an absent shard
    if (!replica->is_absent()) {
      surplus = int64_t{slots} - shares[replica->shard().value()];
      if (IsBeingHandedKeys(pool, *replica)) {
        surplus = IsOverfull(*replica) ? -int64_t{UINT32_MAX}
                                       : std::min<int64_t>(surplus, 0);
      }
      if (surplus < least) {
        least = surplus;
        taker = replica.get();
      }
    }
    if (slots > 0 && surplus > most && replica->CanSpareSlot()) {
      most = surplus;
      giver = replica.get();
    }
  }
  if (giver == nullptr || taker == nullptr || most <= least + 1) return;
  RareBranch<"pool: a shard gets a slot of another one">();
  pool.MoveSlot(giver->shard(), taker->shard());
  next_ns_ = 0;
}

}  // namespace whale::node
