#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "common/prng.h"
#include "common/version.h"
#include "logstore/pool.h"
#include "logstore/pool_layout.h"
#include "logstore/test_memory.h"

namespace whale::logstore::pool_growth_test {
namespace {

// Shard, number and address of a segment.
using Segment = std::tuple<uint32_t, uint64_t, const std::byte*>;

// A pool at the start of memory that is large enough for `max_slots`.
class GrowingPool {
 public:
  GrowingPool(const Geometry& geometry, uint32_t max_slots)
      : memory(Pool::BytesNeeded(GrownGeometry(geometry, max_slots))),
        pool(*Pool::Format(memory.mapping(), geometry)) {
    pool->FollowCluster({.version = kReleaseVersions.oldest});
  }

  absl::Status Reopen() {
    auto opened = Pool::Open(memory.mapping());
    if (!opened.ok()) return opened.status();
    pool = *std::move(opened);
    return absl::OkStatus();
  }
  uint16_t ShardLimit() const {
    return static_cast<uint16_t>(pool->shard_limit());
  }
  // Takes half of each shard's free slots, and fills them with their number.
  void Use() {
    for (uint16_t i = 0; i < ShardLimit(); ++i) {
      for (uint32_t n = (pool->free_slots(ShardId(i)) + 1) / 2; n > 0; --n) {
        const uint32_t slot = *pool->AllocateSegment(ShardId(i), ++number_);
        const uint64_t bytes = pool->geometry().segment_bytes;
        std::memset(pool->SlotBase(slot), static_cast<uint8_t>(number_), bytes);
        memory.Persist(pool->SlotBase(slot), bytes);
      }
    }
  }
  // Returns the segments that still have their bytes, by slot.
  std::map<uint32_t, Segment> Segments() const {
    std::map<uint32_t, Segment> segments;
    for (uint16_t i = 0; i < ShardLimit(); ++i) {
      for (const SegmentInfo& segment : pool->Segments(ShardId(i))) {
        const std::byte* const base = pool->SlotBase(segment.slot);
        const std::vector<uint8_t> bytes(pool->geometry().segment_bytes,
                                         static_cast<uint8_t>(segment.number));
        if (std::memcmp(base, bytes.data(), bytes.size()) != 0) continue;
        segments[segment.slot] = {i, segment.number, base};
      }
    }
    return segments;
  }
  std::vector<uint32_t> Quotas() const {
    std::vector<uint32_t> quotas(pool->shard_limit());
    for (uint16_t i = 0; i < ShardLimit(); ++i) {
      quotas[i] = pool->quota(ShardId(i));
    }
    return quotas;
  }

  TestMemory memory;
  std::unique_ptr<Pool> pool;

 private:
  uint64_t number_ = 0;
};

TEST(PoolGrowth, SlotsKeepAddressAndShardPast512Slots) {
  GrowingPool test(SmallGeometry(4096, 11, 3), 1100);
  for (const uint32_t slots : {12u, 500u, 523u, 526u, 1100u}) {
    test.Use();
    const auto segments = test.Segments();
    const uint32_t free =
        test.pool->free_slots() + slots - test.pool->geometry().segment_slots;
    ASSERT_TRUE(test.pool->Grow(slots).ok()) << slots;
    const std::vector<uint32_t> quotas = test.Quotas();
    EXPECT_EQ(test.pool->free_slots(), free);
    ASSERT_TRUE(test.Reopen().ok());
    ASSERT_EQ(test.Segments(), segments);
    EXPECT_EQ(test.Quotas(), quotas);
    EXPECT_EQ(test.pool->free_slots(), free);
  }
  EXPECT_THAT(test.Quotas(), ::testing::ElementsAre(367, 367, 366));
}

// A worker's pool grows twice. Between the two, an added slot becomes an area.
TEST(PoolGrowth, PowerLossAtEveryFenceKeepsTheData) {
  Geometry geometry = SmallGeometry(32768, 7, 4);
  geometry.workers = 2;
  geometry.server = ServerId(WorkerServer(1, 2));
  constexpr int kFences = 3;  // tables, and two superblocks
  for (uint64_t seed = 0; seed < 64; ++seed) {
    GrowingPool test(geometry, 19);
    Prng prng(seed);
    auto fences = static_cast<int>(seed);
    for (const uint32_t slots : {13u, 19u}) {
      test.Use();
      const auto segments = test.Segments();
      const std::vector<uint32_t> quotas = test.Quotas();
      test.memory.LosePowerAfter(fences % (kFences + 1));
      ASSERT_TRUE(test.pool->Grow(slots).ok());
      if (prng.Chance(0.3)) {
        // Only the process dies, and the power fails in the next start.
        test.memory.Restart();
        test.memory.LosePowerAfter(static_cast<int>(prng.Below(3)));
        ASSERT_TRUE(test.Reopen().ok());
      }
      test.memory.Crash(prng);
      ASSERT_EQ(test.Reopen(), absl::OkStatus()) << seed;
      ASSERT_EQ(test.Segments(), segments) << seed;
      if (test.pool->geometry().segment_slots != slots) {
        ASSERT_LT(fences % (kFences + 1), kFences - 1);
        ASSERT_EQ(test.Quotas(), quotas);
        ASSERT_TRUE(test.pool->Grow(slots).ok());
      }
      fences /= kFences + 1;
      if (slots == 13) {
        test.pool->AddArea(ShardId(5), ShardId(1));
        test.pool->MoveSlot(ShardId(3), ShardId(5));
      }
    }
    ASSERT_TRUE(test.Reopen().ok());
    EXPECT_TRUE(test.pool->LoadState(ShardId(5)).ok());
    EXPECT_THAT(test.Quotas(), ::testing::ElementsAre(0, 9, 0, 8, 0, 1));
  }
}

TEST(PoolGrowth, CorruptWordOfAnAddedSlotIsRepaired) {
  GrowingPool test(SmallGeometry(), 12);
  ASSERT_TRUE(test.pool->Grow(12).ok());
  test.Use();
  const auto segments = test.Segments();
  const PoolLayout layout = LayoutOf(test.pool->geometry());
  for (int copy = 0; copy < 2; ++copy) {
    test.memory.base()[layout.TableWord(copy, 9)] ^= std::byte{4};
    ASSERT_TRUE(test.Reopen().ok());
    EXPECT_EQ(test.Segments(), segments);
  }
}

TEST(PoolGrowth, RefusalsChangeNothing) {
  GrowingPool test(SmallGeometry(), 20);
  test.pool = ReopenAsOld(*test.pool, 11);
  EXPECT_THAT(std::string(test.pool->Grow(12).message()),
              ::testing::HasSubstr("join the cluster first"));
  test.pool->FollowCluster({.version = kReleaseVersions.oldest});
  ASSERT_TRUE(test.pool->Grow(12).ok());
  // With 13 slots, the new tables would overwrite the present ones.
  for (const uint32_t slots : {0u, 11u, 12u, 13u, 21u, UINT32_MAX}) {
    EXPECT_TRUE(absl::IsInvalidArgument(test.pool->Grow(slots))) << slots;
  }
  ASSERT_TRUE(test.Reopen().ok());
  EXPECT_EQ(test.pool->geometry().segment_slots, 12u);
}

TEST(PoolGrowth, SizeOfANewPoolAddsNoSlot) {
  for (uint32_t slots = 500; slots < 530; ++slots) {
    const Geometry geometry = SmallGeometry(1 << 23, slots);
    const uint64_t next = Pool::BytesNeeded(SmallGeometry(1 << 23, slots + 1));
    EXPECT_EQ(SlotsAfterGrowth(geometry, next - 1), slots);
    EXPECT_EQ(SlotsAfterGrowth(geometry, next + 2 * kPageBytes), slots + 1);
  }
}

}  // namespace
}  // namespace whale::logstore::pool_growth_test
