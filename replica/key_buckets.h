// Unsorted keys, divided into ranges so small that each can be sorted in the
// CPU's cache, within one turn (a sample sort).
//
// Thread-safety: none.
#ifndef WHALE_REPLICA_KEY_BUCKETS_H_
#define WHALE_REPLICA_KEY_BUCKETS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace whale::replica {

class KeyBuckets {
 public:
  // `bounds`: ascending keys, each the first of a bucket. One more bucket has
  // the keys below them.
  explicit KeyBuckets(std::vector<std::string> bounds = {});

  // REQUIRES: no bucket has been taken.
  void Add(std::span<const std::string_view> keys);
  // Removes the last bucket, and passes its keys in order. REQUIRES: size() >
  // 0.
  void TakeLast(
      absl::FunctionRef<void(std::span<const std::string_view>)> take);
  // Removes up to so many buckets. Returns false once all are gone.
  bool EraseSome(size_t buckets);

  size_t size() const { return buckets_.size(); }
  uint32_t percent_taken() const {
    return static_cast<uint32_t>(100 - 100 * size() / (bounds_.size() + 1));
  }
  uint64_t memory_bytes() const { return bytes_ + bytes_ / 4; }

 private:
  size_t BucketOf(std::string_view key) const;

  std::vector<std::string> bounds_;
  std::string common_;                      // prefix of all bounds
  std::vector<uint64_t> heads_;             // their next eight bytes
  std::vector<std::vector<char>> buckets_;  // each key after its length
  uint64_t bytes_ = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_KEY_BUCKETS_H_
