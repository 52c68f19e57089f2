// For each key, the calls that want to change it, in the order of their
// arrival.
//
// A step joins the queues of all its keys at once, and runs when it is first in
// each. So steps of one thread neither spoil each other nor wait in a circle.
// The queues only keep order: isolation comes from the store's conditions.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_EXEC_KEY_QUEUES_H_
#define WHALE_GATEWAY_EXEC_KEY_QUEUES_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gateway/call/call.h"
#include "gateway/exec/overload.h"

namespace whale::gateway {

class Attempt;

struct KeyQueue {
  struct Waiter {
    Call* call;
    bool is_direct = false;  // the store can decide the call's mutation
  };
  // Removes the calls that are at work. They may be gone already.
  void DropTaken() {
    served += taken;
    waiters.erase(waiters.begin(), waiters.begin() + std::exchange(taken, 0));
  }

  std::string key;  // stored
  size_t hash = 0;
  std::unique_ptr<KeyQueue> next;  // in its bucket
  std::vector<Waiter> waiters;
  ptrdiff_t taken = 0;               // so many of the first ones are at work
  const Attempt* attempt = nullptr;  // that has taken them, unless direct
  bool is_due = false;
  uint32_t streak = 0;  // commits of lone steps in a row, without a loss
  int64_t served = 0;   // as in KeyOverload::Sweep
  int64_t failed = 0;
  KeyOverload overload;
};

class KeyQueues {
 public:
  // Returns the key's queue, and whether it is new.
  // REQUIRES: it is the call's first key.
  std::pair<KeyQueue*, bool> Open(const Call& call, std::string_view key);
  // REQUIRES: it is empty, and not due.
  void Close(KeyQueue* queue);

  // Puts the step at the end of its queues. It may have none.
  void Join(Step& step);
  // REQUIRES: the step is not at work.
  void Leave(Step& step);
  // Returns true if only calls that `attempt` has taken are before the step.
  static bool IsNext(const Step& step, const Attempt* attempt);

  bool empty() const { return count_ == 0; }
  // `key`: a stored one.
  bool Has(std::string_view key);
  // The queues in which a call is not at work.
  std::vector<KeyQueue*> WithBacklog() const;

  // Queues whose first call may be able to start. TakeDue returns null at last.
  void MarkDue(KeyQueue* queue);
  KeyQueue* TakeDue();

 private:
  static constexpr size_t kMinBuckets = 4096;

  // The link is null if the key has no queue.
  std::unique_ptr<KeyQueue>* LinkTo(std::string_view key, size_t hash);
  // `key_hash`: its HashKey.
  std::pair<KeyQueue*, bool> OpenStored(std::string_view key,
                                        uint64_t key_hash);
  std::unique_ptr<KeyQueue>& BucketOf(size_t hash) {
    return buckets_[hash & (buckets_.size() - 1)];
  }
  void Rehash(size_t buckets);

  // Each write opens and closes a queue. With chains, that only links
  // a node, while a flat map probes twice and leaves a tombstone.
  std::vector<std::unique_ptr<KeyQueue>> buckets_{kMinBuckets};
  size_t count_ = 0;
  std::vector<std::unique_ptr<KeyQueue>> spare_;  // with their memory
  std::vector<KeyQueue*> due_;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_EXEC_KEY_QUEUES_H_
