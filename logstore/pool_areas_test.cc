#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <string>

#include "common/prng.h"
#include "logstore/pool.h"
#include "logstore/pool_layout.h"
#include "logstore/test_memory.h"

namespace whale::logstore::pool_areas_test {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kSegmentBytes = 32768;
constexpr ShardId kParent(0);
constexpr ShardId kChild(5);
constexpr ShardCounts kSplit = {.first = 2, .named = 6, .routed = 6, .kept = 5};

// A pool whose slots have old bytes.
struct UsedPool : TestPool {
  explicit UsedPool(const Geometry& geometry = SmallGeometry(kSegmentBytes))
      : TestPool(geometry) {
    const uint64_t bytes = geometry.segment_slots * geometry.segment_bytes;
    std::memset(pool->SlotBase(0), 0x5a, bytes);
    memory.Persist(pool->SlotBase(0), bytes);
  }
};

bool IsBlank(const ShardArea& area) {
  return std::all_of(area.delivery_cells, area.rings[1] + 4 * kRingSlotBytes,
                     [](std::byte byte) { return byte == std::byte{0}; });
}

std::string WhyNoArea(const Pool& pool, uint16_t shard) {
  return std::string(pool.CheckCanAddArea(ShardId(shard)).message());
}

TEST(PoolAreas, LaterShardKeepsAreaStateAndSlots) {
  UsedPool test;
  EXPECT_FALSE(test.pool->HasArea(kChild));
  EXPECT_EQ(test.pool->quota(kChild), 0u);
  test.pool->AddArea(kChild, kParent);
  EXPECT_TRUE(IsBlank(test.pool->Area(kChild)));
  const std::byte* const cells = test.pool->Area(kChild).delivery_cells;
  test.pool->MoveSlot(kParent, kChild);
  ASSERT_TRUE(test.pool->AllocateSegment(kChild, 77).ok());
  ShardState state;
  state.floor = 77;
  test.pool->StoreState(kChild, state);
  test.pool->StoreShardCounts(kSplit);
  test.pool->FreeAll(kParent);

  test.Reopen();
  EXPECT_EQ(test.pool->shard_limit(), 6u);
  EXPECT_EQ(test.pool->geometry().shard_count, 2u);
  EXPECT_FALSE(test.pool->HasArea(ShardId(4)));
  EXPECT_EQ(test.pool->Area(kChild).delivery_cells, cells);
  EXPECT_EQ(test.pool->LoadState(kChild)->floor, 77u);
  EXPECT_EQ(test.pool->shard_counts(), kSplit);
  EXPECT_EQ(test.pool->Segments(kChild).at(0).number, 77u);
  EXPECT_EQ(test.pool->quota(kParent), 2u);
  test.pool->FreeAll(kChild);
  test.Reopen();
  EXPECT_TRUE(test.pool->HasArea(kChild));
  EXPECT_EQ(test.pool->quota(kChild), 1u);
}

TEST(PoolAreas, PowerLossLeavesABlankAreaOrNone) {
  int areas = 0;
  int runs = 0;
  for (int fences = 0; fences < 7; ++fences) {
    for (uint64_t seed = 0; seed < 6; ++seed, ++runs) {
      UsedPool test;
      test.memory.LosePowerAfter(fences);
      test.pool->AddArea(kChild, kParent);
      Prng prng(seed);
      test.memory.Crash(prng);
      test.Reopen();
      const bool has_area = test.pool->HasArea(kChild);
      ASSERT_EQ(test.pool->quota(kParent), has_area ? 3u : 4u);
      if (!has_area) continue;
      ++areas;
      ASSERT_TRUE(IsBlank(test.pool->Area(kChild))) << fences;
      ASSERT_TRUE(test.pool->LoadState(kChild).ok()) << fences;
    }
  }
  EXPECT_GT(areas, 0);
  EXPECT_LT(areas, runs);
}

TEST(PoolAreas, RefusalsNameTheirCause) {
  EXPECT_THAT(WhyNoArea(*UsedPool(SmallGeometry()).pool, 2),
              HasSubstr("--ring-slots"));
  EXPECT_THAT(WhyNoArea(*UsedPool().pool, 256), HasSubstr("at most 256"));
  EXPECT_EQ(WhyNoArea(*UsedPool().pool, 255), "");
}

TEST(PoolAreas, WorkerTakesOnlyItsOwnShards) {
  Geometry geometry = SmallGeometry(kSegmentBytes);
  geometry.workers = 2;
  geometry.server = ServerId(WorkerServer(1, 2));
  UsedPool test(geometry);
  EXPECT_THAT(WhyNoArea(*test.pool, 4), HasSubstr("only worker 1"));
  test.pool->AddArea(kChild, ShardId(1));
  test.pool->MoveSlot(ShardId(1), kChild);
  test.Reopen();
  EXPECT_EQ(test.pool->quota(ShardId(1)), 6u);
  EXPECT_EQ(test.pool->quota(kChild), 1u);
}

TEST(PoolAreas, SlotOfAShardWithoutAreaIsCorruption) {
  UsedPool test;
  const Geometry geometry = test.pool->geometry();
  const uint64_t word = EncodeTableWord(geometry.pool_uuid, 3, {.taker = 6});
  for (int copy = 0; copy < 2; ++copy) {
    std::memcpy(test.memory.base() + LayoutOf(geometry).TableWord(copy, 3),
                &word, sizeof(word));
  }
  EXPECT_TRUE(absl::IsDataLoss(Pool::Open(test.memory.mapping()).status()));
}

TEST(PoolShardCounts, PowerLossLeavesTheOldOrTheNew) {
  for (uint64_t seed = 0; seed < 30; ++seed) {
    UsedPool test;
    Prng prng(seed);
    const auto fences = static_cast<int>(seed % 3);
    test.memory.LosePowerAfter(fences);
    test.pool->StoreShardCounts(kSplit);
    test.memory.Crash(prng);
    test.Reopen();
    const ShardCounts found = test.pool->shard_counts();
    ASSERT_TRUE(found == kSplit ||
                (fences == 0 && found == ShardCounts::Unsplit(2)));
  }
}

TEST(PoolShardCounts, DecideThePlacementAndOutlastOtherChanges) {
  UsedPool test;
  EXPECT_EQ(test.pool->placement().first_shards, 0u);
  test.pool->StoreShardCounts(kSplit);
  test.Reopen();
  test.pool->SetKeyTags();
  test.Reopen();
  EXPECT_EQ(test.pool->placement().shards, 6u);
  EXPECT_EQ(test.pool->placement().first_shards, 2u);
}

TEST(PoolShardCounts, ThatMakeNoSenseAreCorruption) {
  UsedPool test;
  SuperblockPage page;
  FillSuperblock(test.pool->geometry(), test.pool->version(), 99, &page,
                 ShardCounts{.first = 2, .named = 9, .routed = 2, .kept = 2});
  std::memcpy(test.memory.base(), &page, sizeof(page));
  EXPECT_TRUE(absl::IsDataLoss(Pool::Open(test.memory.mapping()).status()));
}

}  // namespace
}  // namespace whale::logstore::pool_areas_test
