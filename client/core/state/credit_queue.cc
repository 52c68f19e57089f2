#include "client/core/state/credit_queue.h"

#include <algorithm>

#include "client/core/state/shard.h"

namespace whale::client {
namespace {

// The reserve is small, because a client that uses one shard cannot use it.
constexpr uint32_t kMaxReserveDivisor = 8;
constexpr uint32_t kMaxShare = 4;
constexpr uint32_t kMinShare = 2;  // a watch may hold one

}  // namespace

void CreditQueue::SetShards(size_t named, uint32_t served) {
  while (held_.size() < named) {
    lanes_.emplace_back().shard = static_cast<uint16_t>(held_.size());
    held_.push_back(0);
  }
  other_shards_ = std::max(served, 1U) - 1;
  SetCredits(credits_);
}

void CreditQueue::SetCredits(uint32_t credits) {
  const uint32_t reserve =
      std::min(credits / kMaxReserveDivisor, other_shards_ * kMaxShare);
  credits_ = credits;
  unreserved_ = credits - reserve;
  share_ = std::max(kMinShare, reserve / std::max(other_shards_, 1U));
  unsorted_below_ = turns_.empty() ? unreserved_ : 0;
}

void CreditQueue::PushFront(OperationQueue& operations) {
  if (operations.empty()) return;
  operations.TakeAll(All());
  arrivals_.TakeAll(operations);
}

OperationQueue& CreditQueue::All() {
  while (Lane* const lane = turns_.PopFront()) {
    lane->waiters.TakeAll(arrivals_);
    arrivals_.TakeAll(lane->waiters);
  }
  unsorted_below_ = unreserved_;
  return arrivals_;
}

PendingOperation* CreditQueue::NextByTurns() {
  if (!has_credit()) return nullptr;
  while (PendingOperation* const operation = arrivals_.PopFront()) {
    Lane& lane = lanes_[operation->shard->number];
    lane.waiters.PushBack(operation);
    if (!lane.linked()) turns_.PushBack(&lane);
  }
  unsorted_below_ = 0;
  for (Lane *lane = turns_.front(), *next = nullptr; lane != nullptr;
       lane = next) {
    next = turns_.Next(lane);
    if (!lane->waiters.empty() && !MaySpend(*lane)) continue;
    IntrusiveList<Lane, Lane>::Remove(lane);
    if (lane->waiters.empty()) continue;
    turns_.PushBack(lane);
    return lane->waiters.front();
  }
  if (turns_.empty()) unsorted_below_ = unreserved_;
  return nullptr;
}

bool CreditQueue::MaySpend(const Lane& lane) const {
  return used_ < (held_[lane.shard] < share_ ? credits_ : unreserved_);
}

bool CreditQueue::HasWaiter(bool that_may_spend) const {
  if (!arrivals_.empty() && has_credit() == that_may_spend) return true;
  for (Lane* lane = turns_.front(); lane != nullptr; lane = turns_.Next(lane)) {
    if (!lane->waiters.empty() && MaySpend(*lane) == that_may_spend)
      return true;
  }
  return false;
}

bool CreditQueue::MayAdvance() const {
  return HasWaiter(/*that_may_spend=*/true);
}

bool CreditQueue::IsStarved() const {
  return HasWaiter(/*that_may_spend=*/false);
}

}  // namespace whale::client
