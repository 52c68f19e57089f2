// The snapshot of keys that a client has named.
//
// The primary looks them all up in one turn. Their values stay in the log,
// which never changes a value. They are copied only if the cleaner empties
// their slot before the client has fetched all pages.
//
// Thread-safety: none. Ownership: the shard's state outlives it.
#ifndef WHALE_REPLICA_VALUE_SNAPSHOT_H_
#define WHALE_REPLICA_VALUE_SNAPSHOT_H_

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "logstore/record.h"
#include "proto/get_bundle.h"
#include "replica/shard_data.h"
#include "replica/snapshot.h"

namespace whale::replica {

class ValueSnapshot final : public Snapshot {
 public:
  ValueSnapshot(ShardData* state, size_t expected_keys);
  ~ValueSnapshot() override;

  // Adds the next key. `record` is in the pool; null: the key is absent. Its
  // TTL counts from `now_ms`.
  void Add(const logstore::RecordHeader* record, bool wants_head,
           uint64_t now_ms);
  size_t size() const { return items_.size(); }
  // That the client gets of one value, and of all.
  size_t value_bytes(size_t index) const { return items_[index].value.size(); }
  uint64_t value_bytes() const { return value_bytes_; }

  // The cleaner is about to give up this memory.
  void OnEmptied(std::span<const std::byte> slot);

  std::optional<uint64_t> Read(uint64_t offset, size_t max_bytes,
                               std::string* page) override;
  uint64_t held_bytes() const override {
    return items_.capacity() * sizeof(Item) + value_bytes_;
  }

 private:
  struct Item {
    // As the client gets them, without `ttl` unless the key has one.
    struct Header {
      wire::BundleEntry entry;
      wire::BundleTtl ttl;
    };
    size_t header_bytes() const {
      return header.entry.has_ttl != 0 ? sizeof(header) : sizeof(header.entry);
    }

    Header header = {};
    std::string_view value;
    uint64_t end = 0;  // the offset of the next item
  };

  ShardData* const state_;
  std::vector<Item> items_;
  std::forward_list<std::string> copies_;
  uint64_t value_bytes_ = 0;
  uint64_t end_ = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_VALUE_SNAPSHOT_H_
