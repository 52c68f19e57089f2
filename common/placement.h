// Which shard has a key, and which keys one batch may have.
//
// A cluster that was created with key tags places a key by its tag, as Redis
// Cluster does. All others place it by the whole key. This never changes.
//
// Thread-safety: pure functions.
#ifndef WHALE_COMMON_PLACEMENT_H_
#define WHALE_COMMON_PLACEMENT_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/hash.h"
#include "common/hash_range.h"
#include "common/ids.h"
#include "common/reserved_keys.h"

namespace whale {

// Returns the text between the first "{" and the next "}", or the whole key if
// there is none. The keys of volumes are binary, and must not share a shard by
// chance.
constexpr std::string_view TagOfKey(std::string_view key) {
  const size_t open = key.find('{');
  if (open == std::string_view::npos || IsVolumeKey(key)) return key;
  const size_t close = key.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

struct KeyPlacement {
  uint32_t shards = 1;
  bool key_tags = false;
  uint32_t first_shards = 0;  // before the first split; 0: there was none

  // Returns the hash that decides the shard. `hash`: HashKey(key).
  uint64_t PlacingHash(std::string_view key, uint64_t hash) const {
    if (key_tags) [[unlikely]] {
      return HashOfTag(key);
    }
    return hash;
  }

  ShardId ShardOf(std::string_view key, uint64_t hash) const {
    hash = PlacingHash(key, hash);
    return first_shards == 0 ? ShardOfHash(hash, shards)
                             : ShardOfHash(hash, first_shards, shards);
  }

  // Never depends on whether two hashes happen to choose the same shard.
  bool SameGroup(std::string_view a, std::string_view b) const {
    return shards == 1 || (key_tags ? TagOfKey(a) == TagOfKey(b) : a == b);
  }

 private:
  [[gnu::noinline]] static uint64_t HashOfTag(std::string_view key) {
    return HashKey(TagOfKey(key));
  }
};

}  // namespace whale

#endif  // WHALE_COMMON_PLACEMENT_H_
