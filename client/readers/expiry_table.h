// The keys with a TTL that a watch has reported, by the time of their expiry.
//
// Times are of a shard's clock, since the client's own drifts away during a
// long TTL. A key has one entry however often it is renewed.
//
// Pure: no I/O and no clock. Thread-safety: none.
#ifndef WHALE_CLIENT_READERS_EXPIRY_TABLE_H_
#define WHALE_CLIENT_READERS_EXPIRY_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>

#include "common/check.h"

namespace whale::client {

class ExpiryTable {
 public:
  void Set(const std::string& key, uint64_t version, uint32_t shard,
           int64_t due_ms) {
    auto& [name, entry] = *entries_.try_emplace(key).first;
    Unqueue(&entry);
    Queue& queue = queues_[shard];
    // With equal TTLs, each key is the last, which takes constant time.
    entry = {version, &queue, queue.emplace_hint(queue.end(), due_ms, &name)};
  }
  void Erase(const std::string& key) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    Unqueue(&found->second);
    entries_.erase(found);
  }

  // Returns 0 if the key has no entry.
  uint64_t VersionOf(const std::string& key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? 0 : found->second.version;
  }
  // Returns INT64_MAX if no key of the shard will be due.
  int64_t FirstDueMs(uint32_t shard) const {
    const auto queue = queues_.find(shard);
    return queue == queues_.end() || queue->second.empty()
               ? INT64_MAX
               : queue->second.begin()->first;
  }
  // Returns that key. It keeps its version, but is not due until it is set.
  std::string TakeFirst(uint32_t shard) {
    const Queue& queue = queues_[shard];
    WHALE_CHECK(!queue.empty());
    std::string key = *queue.begin()->second;
    Unqueue(&entries_[key]);
    return key;
  }

  // Entries and places in queues together.
  size_t size() const {
    size_t count = entries_.size();
    for (const auto& [shard, queue] : queues_) count += queue.size();
    return count;
  }

 private:
  using Queue = std::multimap<int64_t, const std::string*>;
  struct Entry {
    uint64_t version = 0;
    Queue* queue = nullptr;  // null: it was taken
    Queue::iterator place = {};
  };

  static void Unqueue(Entry* entry) {
    if (entry->queue != nullptr) entry->queue->erase(entry->place);
    entry->queue = nullptr;
  }

  // The elements of both never move.
  std::unordered_map<std::string, Entry> entries_;
  std::map<uint32_t, Queue> queues_;  // by shard
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_READERS_EXPIRY_TABLE_H_
