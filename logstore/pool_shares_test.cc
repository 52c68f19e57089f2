#include "logstore/pool_shares.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <vector>

#include "common/prng.h"
#include "common/units.h"

namespace whale::logstore::pool_shares_test {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using Widths = std::vector<double>;

TEST(ShareSlots, EqualWidthsGetEqualShares) {
  for (uint32_t count = 1; count < 30; ++count) {
    for (uint32_t slots = 0; slots < 400; slots += 3) {
      ASSERT_THAT(ShareSlots(slots, Widths(count, 1.0 / 3)),
                  Each(slots / count));
    }
  }
}

TEST(ShareSlots, SlotsForDataAreInProportion) {
  EXPECT_THAT(ShareSlots(55, Widths{2, 1, 1}), ElementsAre(25, 15, 15));
}

TEST(ShareSlots, NarrowReplicasGetTheMin) {
  EXPECT_THAT(ShareSlots(40, Widths{64, 1, 0}), ElementsAre(24, 8, 8));
}

TEST(ShareSlots, SharesUseThePoolAndNoMore) {
  Prng prng(1);
  for (int round = 0; round < 2000; ++round) {
    Widths widths(1 + prng.Below(12));
    for (double& width : widths) width = 1 << prng.Below(8);
    const auto slots =
        static_cast<uint32_t>(widths.size() * kMinShareSlots + prng.Below(200));
    const std::vector<uint32_t> shares = ShareSlots(slots, widths);
    const uint32_t sum = std::accumulate(shares.begin(), shares.end(), 0u);
    ASSERT_LE(sum, slots);
    ASSERT_GT(sum + widths.size(), slots);
    ASSERT_GE(*std::min_element(shares.begin(), shares.end()), kMinShareSlots);
  }
}

TEST(AreaFitsSegment, DependsOnTheRings) {
  EXPECT_TRUE(AreaFitsSegment(8 * kMiB, 32768));
  EXPECT_FALSE(AreaFitsSegment(8 * kMiB, 65536));
}

}  // namespace
}  // namespace whale::logstore::pool_shares_test
