#include "gateway/exec/key_queues.h"

#include <algorithm>

#include "absl/hash/hash.h"
#include "common/check.h"
#include "common/hash.h"
#include "gateway/draft/step.h"
#include "gateway/store/database_keys.h"

namespace whale::gateway {
namespace {

// So many queues stay for later use, if they hold little memory.
constexpr size_t kMaxSpareQueues = 1024;
constexpr size_t kKeptWaiters = 16;
// So no other key inherits an overload.
static_assert(kKeptWaiters < KeyOverload::kMinClients);

// The keys of one shard have similar hashes, and clients can choose them.
size_t Spread(uint64_t key_hash) { return absl::Hash<uint64_t>()(key_hash); }

}  // namespace

std::pair<KeyQueue*, bool> KeyQueues::Open(const Call& call,
                                           std::string_view key) {
  WHALE_DCHECK(call.state().key_hashes[0] == HashKey(key));
  if (call.database() == 0) return OpenStored(key, call.state().key_hashes[0]);
  const std::string stored = StoredKey(call.database(), key);
  return OpenStored(stored, HashKey(stored));
}

std::unique_ptr<KeyQueue>* KeyQueues::LinkTo(std::string_view key,
                                             size_t hash) {
  std::unique_ptr<KeyQueue>* link = &BucketOf(hash);
  while (*link != nullptr && ((*link)->hash != hash || (*link)->key != key)) {
    link = &(*link)->next;
  }
  return link;
}

bool KeyQueues::Has(std::string_view key) {
  return *LinkTo(key, Spread(HashKey(key))) != nullptr;
}

std::pair<KeyQueue*, bool> KeyQueues::OpenStored(std::string_view key,
                                                 uint64_t key_hash) {
  if (count_ == buckets_.size()) Rehash(2 * count_);
  const size_t hash = Spread(key_hash);
  std::unique_ptr<KeyQueue>* const link = LinkTo(key, hash);
  if (*link != nullptr) return {link->get(), false};
  if (spare_.empty()) spare_.push_back(std::make_unique<KeyQueue>());
  link->swap(spare_.back());
  spare_.pop_back();
  ++count_;
  KeyQueue& queue = **link;
  queue.hash = hash;
  if (queue.key.size() == key.size()) {
    key.copy(queue.key.data(), key.size());
  } else {
    queue.key.assign(key);
  }
  return {&queue, true};
}

void KeyQueues::Close(KeyQueue* queue) {
  queue->streak = 0;
  std::unique_ptr<KeyQueue>* link = &BucketOf(queue->hash);
  while (link->get() != queue) link = &(*link)->next;
  std::unique_ptr<KeyQueue> closed = std::move(*link);
  link->swap(closed->next);
  if (spare_.size() < kMaxSpareQueues &&
      queue->waiters.capacity() <= kKeptWaiters) {
    spare_.push_back(std::move(closed));
  }
  // Sweeps visit every bucket.
  if (--count_ == 0 && buckets_.size() > 4 * kMinBuckets) Rehash(kMinBuckets);
}

void KeyQueues::Rehash(size_t buckets) {
  std::vector<std::unique_ptr<KeyQueue>> old(buckets);
  old.swap(buckets_);
  for (std::unique_ptr<KeyQueue>& first : old) {
    while (first != nullptr) {
      std::unique_ptr<KeyQueue>& bucket = BucketOf(first->hash);
      std::unique_ptr<KeyQueue> rest =
          std::exchange(first->next, std::move(bucket));
      bucket = std::exchange(first, std::move(rest));
    }
  }
}

// A step that only reads or only overwrites waits for nobody until it loses.
void KeyQueues::Join(Step& step) {
  const auto& keys = step.plan.keys;
  const bool joins_all = step.plan.may_write && !step.spans_groups &&
                         keys.size() <= kMaxKeysOfStep &&
                         std::ranges::any_of(keys, [](const auto& key) {
                           return key.second != KeyUse::kNothing;
                         });
  const auto join = [this, &step](const std::string& key) {
    step.queues.push_back(OpenStored(key, HashKey(key)).first);
    step.queues.back()->waiters.push_back({&step.call});
  };
  step.queues.clear();
  if (joins_all) {
    for (const auto& [key, use] : keys) join(key);
  } else if (step.is_pipeline && step.plan.may_write && !empty()) {
    // Pipelined SETs would otherwise spoil every try of a step that waits here.
    for (const auto& [key, use] : keys) {
      if (Has(key)) join(key);
    }
  }
  for (const std::string& key : step.contended) {
    if (std::ranges::count(step.queues, key, &KeyQueue::key) == 0) join(key);
  }
  if (!step.queues.empty()) MarkDue(step.queues.front());
}

void KeyQueues::Leave(Step& step) {
  for (KeyQueue* const queue : step.queues) {
    queue->waiters.erase(
        std::ranges::find(queue->waiters, &step.call, &KeyQueue::Waiter::call));
    MarkDue(queue);
  }
  step.queues.clear();
}

bool KeyQueues::IsNext(const Step& step, const Attempt* attempt) {
  return std::ranges::all_of(step.queues, [&](const KeyQueue* queue) {
    return (queue->taken == 0 ||
            (attempt != nullptr && queue->attempt == attempt)) &&
           queue->waiters[queue->taken].call == &step.call;
  });
}

std::vector<KeyQueue*> KeyQueues::WithBacklog() const {
  std::vector<KeyQueue*> found;
  if (empty()) return found;
  for (const auto& first : buckets_) {
    for (KeyQueue* queue = first.get(); queue != nullptr;
         queue = queue->next.get()) {
      if (queue->taken < std::ssize(queue->waiters)) found.push_back(queue);
    }
  }
  return found;
}

void KeyQueues::MarkDue(KeyQueue* queue) {
  if (!std::exchange(queue->is_due, true)) due_.push_back(queue);
}

KeyQueue* KeyQueues::TakeDue() {
  if (due_.empty()) return nullptr;
  KeyQueue* const queue = due_.back();
  due_.pop_back();
  queue->is_due = false;
  return queue;
}

}  // namespace whale::gateway
