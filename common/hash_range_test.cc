#include "common/hash_range.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "common/hash.h"

namespace whale::hash_range_test {
namespace {

TEST(HashRangeTest, FirstRangesAgreeWithShardOfHashAtEveryBorder) {
  for (uint32_t shards = 1; shards <= 4096; ++shards) {
    uint64_t next = 0;
    uint32_t wrong = 0;
    for (uint32_t shard = 0; shard < shards; ++shard) {
      const HashRange range = RangeOf(shard, shards, shards);
      const bool agrees =
          range.first == next &&
          ShardOfHash(range.first, shards).value() == shard &&
          ShardOfHash(range.last, shards).value() == shard &&
          ShardOfHash(range.last, shards, shards).value() == shard;
      wrong += agrees ? 0 : 1;
      next = range.last + 1;
    }
    ASSERT_EQ(wrong, 0U) << shards;
    ASSERT_EQ(next, 0U) << shards;
  }
}

TEST(HashRangeTest, EachSplitHalvesTheWidestShardAndLeavesTheOthers) {
  for (const uint32_t first : {1U, 2U, 3U, 5U, 8U, 100U, 255U}) {
    for (uint32_t child = first; child < kMaxSplitShards; ++child) {
      const uint32_t parent = ParentOf(child, first);
      const HashRange whole = RangeOf(parent, first, child);
      const HashRange lower = RangeOf(parent, first, child + 1);
      const HashRange upper = RangeOf(child, first, child + 1);
      ASSERT_EQ(lower.first, whole.first);
      ASSERT_EQ(lower.last + 1, upper.first);
      ASSERT_EQ(upper.last, whole.last);
      ASSERT_LE(lower.last - lower.first, upper.last - upper.first + 1);
      ASSERT_LE(upper.last - upper.first, lower.last - lower.first + 1);
      ASSERT_EQ(RangeOf(child, first, child), upper);
      for (uint32_t shard = 0; shard <= child; ++shard) {
        const HashRange range = RangeOf(shard, first, child + 1);
        ASSERT_EQ(ShardOfHash(range.first, first, child + 1).value(), shard);
        ASSERT_EQ(ShardOfHash(range.last, first, child + 1).value(), shard);
        if (shard == parent || shard == child) continue;
        ASSERT_EQ(range, RangeOf(shard, first, child));
        ASSERT_GE(HalvingsOf(shard, first, child),
                  HalvingsOf(parent, first, child));
      }
    }
  }
}

TEST(HashRangeTest, NobodyServesTheUpperHalfDuringTheHandover) {
  const HashRange whole = RangeOf(0, 3, 3);
  const HashRange lower = RangeOf(0, 3, 4);
  const HashRange upper = RangeOf(3, 3, 4);
  ShardCounts counts{.first = 3, .named = 4, .routed = 3, .kept = 3};
  EXPECT_EQ(counts.Served(0), whole);
  EXPECT_TRUE(counts.Served(3).empty());
  counts.routed = 4;
  EXPECT_EQ(counts.Served(0), lower);
  EXPECT_EQ(counts.Kept(0), whole);
  EXPECT_TRUE(counts.Served(3).empty());
  EXPECT_EQ(counts.Kept(3), upper);
  counts.kept = 4;
  EXPECT_EQ(counts.Kept(0), lower);
  EXPECT_EQ(counts.Served(3), upper);
  EXPECT_EQ(counts.Width(0), 0.5);
  EXPECT_EQ(counts.Width(1), 1.0);
}

}  // namespace
}  // namespace whale::hash_range_test
