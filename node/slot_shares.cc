#include "node/slot_shares.h"

#include <algorithm>

#include "common/rare_branch.h"

namespace whale::node {
namespace {

// Between two looks, while no slot has to move.
constexpr int64_t kPauseNs = 10'000'000;
// A learner has so long to use the slots of one released log.
constexpr int64_t kFreeNextNs = 1'000'000'000;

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

void SlotShares::Turn(const std::vector<std::unique_ptr<Replica>>& replicas) {
  logstore::Pool& pool = *runtime_->pool;
  if (runtime_->now_ns < next_ns_ || !pool.slots_can_move()) return;
  next_ns_ = runtime_->now_ns + kPauseNs;
  MakeRoomForLearners(replicas);
  const Replica* taker = nullptr;
  const Replica* giver = nullptr;
  uint32_t least = UINT32_MAX;
  uint32_t most = 0;
  uint32_t all = 0;
  uint32_t present = 0;
  for (const auto& replica : replicas) {
    if (!pool.CanHold(replica->shard())) continue;
    const uint32_t slots = pool.quota(replica->shard());
    all += slots;
    present += replica->is_absent() ? 0 : 1;
    if (!replica->is_absent() && slots < least) {
      least = slots;
      taker = replica.get();
    }
    // Nobody needs the slots of an absent shard.
    const uint32_t surplus = replica->is_absent() ? UINT32_MAX : slots;
    if (slots > 0 && surplus > most && replica->CanSpareSlot()) {
      most = surplus;
      giver = replica.get();
    }
  }
  for (const auto& replica : replicas) {
    if (!replica->is_absent()) replica->set_share(all / present);
  }
  if (taker == nullptr || giver == nullptr || most <= least + 1) return;
  RareBranch<"pool: a shard gets a slot of another one">();
  pool.MoveSlot(giver->shard(), taker->shard());
  next_ns_ = 0;
}

}  // namespace whale::node
