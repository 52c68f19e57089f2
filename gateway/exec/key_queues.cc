#include "gateway/exec/key_queues.h"

#include <algorithm>

#include "absl/hash/hash.h"
#include "gateway/database_keys.h"
#include "gateway/exec/step.h"

namespace whale::gateway {
namespace {

// So many queues stay for later use, if they hold little memory.
constexpr size_t kMaxSpareQueues = 1024;
constexpr size_t kKeptWaiters = 16;
// So no other key inherits an overload.
static_assert(kKeptWaiters < KeyOverload::kMinClients);

}  // namespace

std::pair<KeyQueue*, bool> KeyQueues::Open(int database, std::string_view key) {
  if (spare_.empty()) spare_.push_back(std::make_unique<KeyQueue>());
  KeyQueue* const fresh = spare_.back().get();
  fresh->key.assign(key);
  if (database != 0) fresh->key.insert(0, DatabasePrefix(database));
  fresh->hash = absl::Hash<absl::string_view>()(fresh->key);
  const auto [found, is_new] = queues_.try_emplace(fresh);
  if (is_new) {
    found->second = std::move(spare_.back());
    spare_.pop_back();
  }
  return {found->second.get(), is_new};
}

void KeyQueues::Close(KeyQueue* queue) {
  queue->streak = 0;
  const auto found = queues_.find(queue);
  if (spare_.size() < kMaxSpareQueues &&
      queue->waiters.capacity() <= kKeptWaiters) {
    spare_.push_back(std::move(found->second));
  }
  queues_.erase(found);
}

// A step that only reads or only overwrites waits for nobody until it loses.
void KeyQueues::Join(Step& step) {
  const auto& keys = step.plan.keys;
  const bool joins_all =
      step.plan.may_write && !step.spans_groups &&
      keys.size() <= kMaxBatchEntries &&
      std::ranges::any_of(keys, [](const auto& key) { return key.second; });
  const auto join = [this, &step](const std::string& key) {
    step.queues.push_back(Open(0, key).first);
    step.queues.back()->waiters.push_back({&step.call});
  };
  step.queues.clear();
  if (joins_all) {
    for (const auto& [key, needs_value] : keys) join(key);
  }
  for (const std::string& key : step.contended) {
    if (!joins_all || !keys.contains(key)) join(key);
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
  for (const auto& [key, queue] : queues_) {
    if (queue->taken < std::ssize(queue->waiters)) found.push_back(queue.get());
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
