// The credits of one connection, and the operations that wait for them.
//
// Each request holds a credit until its reply arrives, even if its operation
// has expired. A shard that is stuck would soon hold them all. So the last
// credits are a reserve for shards that hold only a few. While the others are
// in use, operations wait by shard, and the shards take turns. The operations
// of one shard keep their order.
//
// With 256 credits, the reserve has up to 32. That protects the other shards
// while up to 16 are stuck.
//
// Thread-safety: none. Ownership: as OperationQueue, whose Remove also takes an
// operation out of this queue. Only SetShards allocates.
#ifndef WHALE_CLIENT_CORE_STATE_CREDIT_QUEUE_H_
#define WHALE_CLIENT_CORE_STATE_CREDIT_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "client/core/state/operation.h"
#include "common/check.h"

namespace whale::client {

class CreditQueue {
 public:
  // Shards have numbers below `named`, and the server has `served` of them.
  void SetShards(size_t named, uint32_t served);
  // What the server's hello grants.
  void SetCredits(uint32_t credits);

  uint32_t used() const { return used_; }
  bool has_credit() const { return used_ < credits_; }
  void Spend(uint16_t shard) {
    ++used_;
    ++held_[shard];
  }
  void Refund(uint16_t shard) {
    WHALE_CHECK(used_ > 0);
    --used_;
    --held_[shard];
  }

  void PushBack(PendingOperation* operation) { arrivals_.PushBack(operation); }
  void PushFront(OperationQueue& operations);
  // After the last operation was removed, this may be false until Next.
  bool empty() const { return arrivals_.empty() && turns_.empty(); }
  // Returns an operation that may be sent now, or null. It stays in the queue.
  PendingOperation* Next() {
    return used_ < unsorted_below_ ? arrivals_.front() : NextByTurns();
  }
  // Returns false if only a reply or a new operation gives Next work.
  bool MayAdvance() const;
  // Returns true if an operation waits for a credit.
  bool IsStarved() const;
  // All operations as one list, which is complete until Next.
  OperationQueue& All();

 private:
  struct Lane : ListNode<Lane> {
    uint16_t shard = 0;
    OperationQueue waiters;
  };

  [[gnu::noinline]] PendingOperation* NextByTurns();
  bool MaySpend(const Lane& lane) const;
  bool HasWaiter(bool that_may_spend) const;

  uint32_t used_ = 0;
  uint32_t unsorted_below_ = 0;  // `unreserved_`, or 0 while shards take turns
  uint32_t credits_ = 0;
  uint32_t unreserved_ = 0;
  uint32_t share_ = 0;  // a shard that holds fewer may use the reserve
  uint32_t other_shards_ = 0;
  OperationQueue arrivals_;          // newer than all in the lanes
  IntrusiveList<Lane, Lane> turns_;  // lanes that may have waiters
  std::vector<uint16_t> held_;       // by shard
  std::deque<Lane> lanes_;           // by shard
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_CREDIT_QUEUE_H_
