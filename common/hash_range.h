// The range of key hashes that each shard has, before and after splits.
//
// A cluster begins with `first` shards of equal width. Each split halves the
// widest shard with the lowest number: the parent keeps the lower half, and the
// child gets the next free number and the upper half. So two numbers determine
// all ranges, as in linear hashing (Litwin, VLDB 1980):
//
//   3 shards   |     0     |     1     |     2     |
//   5 shards   |  0  |  3  |  1  |  4  |     2     |
//
// Thread-safety: pure functions.
#ifndef WHALE_COMMON_HASH_RANGE_H_
#define WHALE_COMMON_HASH_RANGE_H_

#include <cstdint>

#include "common/ids.h"

namespace whale {

// Splits end at this number of shards: a record has one byte for its shard.
inline constexpr uint32_t kMaxSplitShards = 256;

// Both bounds are included. The default is empty.
struct HashRange {
  uint64_t first = 1;
  uint64_t last = 0;

  constexpr bool empty() const { return first > last; }
  constexpr bool Contains(uint64_t hash) const {
    return hash >= first && hash <= last;
  }
  bool operator==(const HashRange&) const = default;
};

// Returns how often one of the first ranges was halved to give that of `shard`,
// in a cluster of `count` shards. REQUIRES, here and below: first > 0.
constexpr uint32_t HalvingsOf(uint32_t shard, uint32_t first, uint32_t count) {
  uint32_t halvings = 0;
  while (shard >= first << halvings || shard + (first << halvings) < count) {
    ++halvings;
  }
  return halvings;
}

// A shard from `count` on has the range with which it will begin.
constexpr HashRange RangeOf(uint32_t shard, uint32_t first, uint32_t count) {
  const uint32_t halvings = HalvingsOf(shard, first, count);
  uint32_t index = shard % first;
  for (uint32_t bit = 0; bit < halvings; ++bit) {
    index = index << 1U | (shard / first >> bit & 1U);
  }
  const auto begin = [parts = first << halvings](uint32_t part) {
    return static_cast<uint64_t>(
        ((static_cast<unsigned __int128>(part) << 64U) + parts - 1) / parts);
  };
  return {.first = begin(index), .last = begin(index + 1) - 1};
}

// REQUIRES: child >= first.
constexpr uint32_t ParentOf(uint32_t child, uint32_t first) {
  // NOLINTNEXTLINE(clang-analyzer-core.BitwiseShift): a child has a halving
  return child - (first << (HalvingsOf(child, first, child + 1) - 1));
}

// Returns the shard whose range has `hash`.
constexpr ShardId ShardOfHash(uint64_t hash, uint32_t first, uint32_t count) {
  auto shard = static_cast<uint32_t>(
      (static_cast<unsigned __int128>(hash) * first) >> 64U);
  uint64_t within = hash * first;  // the place within the shard's range
  for (uint32_t step = first; shard + step < count; step *= 2) {
    if (within >> 63U != 0) shard += step;
    within <<= 1U;
  }
  return ShardId(static_cast<uint16_t>(shard));
}

// How far the splits of a cluster are (control/core/split/README.md). The
// counts only grow, and named >= routed >= kept >= named - 1.
struct ShardCounts {
  uint32_t first = 1;   // when the cluster was formed
  uint32_t named = 1;   // in the map, and visited by lists
  uint32_t routed = 1;  // keys are placed on so many: the parent has given up
  uint32_t kept = 1;    // have their keys: the child has taken over

  static constexpr ShardCounts Unsplit(uint32_t shards) {
    return {.first = shards, .named = shards, .routed = shards, .kept = shards};
  }

  constexpr bool was_split() const { return named != first; }
  constexpr bool is_valid() const {
    return first >= 1 && kept >= first && routed >= kept && named >= routed &&
           named - kept <= 1 && (!was_split() || named <= kMaxSplitShards);
  }
  constexpr bool IsAheadOf(const ShardCounts& other) const {
    return named > other.named || routed > other.routed || kept > other.kept;
  }

  // The keys for which the shard replies to clients.
  constexpr HashRange Served(uint32_t shard) const {
    return shard < kept ? RangeOf(shard, first, routed) : HashRange();
  }
  // The keys that the shard stores.
  constexpr HashRange Kept(uint32_t shard) const {
    return RangeOf(shard, first, kept);
  }
  // The width of Kept(shard): 1, 1/2, 1/4 ... of one of the first shards.
  constexpr double Width(uint32_t shard) const {
    return 1.0 / (uint32_t{1} << HalvingsOf(shard, first, kept));
  }

  bool operator==(const ShardCounts&) const = default;
};

}  // namespace whale

#endif  // WHALE_COMMON_HASH_RANGE_H_
