// A sorted set of keys that takes little memory.
//
// The keys lie in sorted blocks of 512 bytes, each key after its length, and a
// B-tree finds the blocks. That takes half the memory of a B-tree of strings.
//
// Thread-safety: none.
#ifndef WHALE_REPLICA_SORTED_KEYS_H_
#define WHALE_REPLICA_SORTED_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"

namespace whale::replica {

class SortedKeys {
  // By a lower bound of their keys. The first bound is empty, and only that
  // block may be empty.
  using Blocks = absl::btree_map<std::string, std::string, std::less<>>;

 public:
  // A place in the set. Each change of the set invalidates it.
  class Iterator {
   public:
    bool at_end() const { return block_ == end_; }
    // REQUIRES, for both: !at_end().
    std::string_view key() const { return key_; }
    void Next();

   private:
    friend class SortedKeys;
    Iterator(Blocks::const_iterator block, Blocks::const_iterator end,
             size_t offset);

    Blocks::const_iterator block_;
    Blocks::const_iterator end_;
    size_t offset_;  // of the next key in the block
    std::string_view key_;
  };

  SortedKeys();

  // Both do nothing if there is nothing to do. REQUIRES: the key has 1 to
  // kMaxKeyBytes bytes, and is no view of this set.
  void Insert(std::string_view key);
  void Erase(std::string_view key);
  // As Insert for each, and much faster for neighbors. REQUIRES: they ascend.
  void InsertSorted(std::span<const std::string_view> keys);
  // Erases the keys of the last `blocks` blocks. Returns false once all are
  // gone.
  bool EraseSome(size_t blocks);

  // Returns the place of the first key that is not below `key`.
  Iterator Seek(std::string_view key) const;
  // With the overhead of the tree and the allocator.
  uint64_t memory_bytes() const { return memory_bytes_; }

 private:
  Blocks::iterator BlockOf(std::string_view key);
  void AddBlock(std::string_view bound, std::string_view keys);
  // Replaces the block by as many as the ascending keys need.
  void Refill(Blocks::iterator block, std::span<const std::string_view> keys);
  void RemoveBlock(Blocks::iterator block);
  // `is_appended`: the key that needs the space follows all keys of the set.
  // REQUIRES: the block has two keys or more.
  void Split(Blocks::iterator block, bool is_appended);
  void MergeWithNeighbor(Blocks::iterator block);
  // Sets the block's capacity to what so many bytes need.
  void Fit(std::string* block, size_t bytes);

  Blocks blocks_;
  uint64_t memory_bytes_ = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SORTED_KEYS_H_
