#include "node/health/recent_median.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "node/health/minute_mean.h"
#include "node/health/usual_time.h"

namespace whale::node::recent_median_test {
namespace {

constexpr int64_t kMs = 1'000'000;

class RecentMedianTest : public ::testing::Test {
 protected:
  void Add(int count, int64_t time_ms, int64_t every_ms = 100) {
    for (int i = 0; i < count; ++i) {
      now_ns_ += every_ms * kMs;
      median_.Add(time_ms * kMs, now_ns_);
    }
  }
  uint64_t MedianUs() const { return median_.MedianUs(now_ns_); }

  RecentMedian median_;
  int64_t now_ns_ = 0;
};

TEST_F(RecentMedianTest, SaysNothingAboutAShortTime) {
  Add(20, 50);
  EXPECT_EQ(MedianUs(), 0u);
  Add(20, 50);
  EXPECT_EQ(MedianUs(), 50'000u);
}

TEST_F(RecentMedianTest, FollowsTheMajorityAndKeepsTheBest) {
  Add(100, 1);
  Add(20, 80);
  EXPECT_EQ(MedianUs(), 1000u);
  Add(10, 80);
  EXPECT_EQ(MedianUs(), 80'000u);
  EXPECT_EQ(median_.best_us(), 1000u);
  now_ns_ += 6000 * kMs;
  EXPECT_EQ(MedianUs(), 0u);
}

TEST_F(RecentMedianTest, FewSlowSamplesCountOnlyIfTheyFillTheTime) {
  Add(5, 1, /*every_ms=*/1000);
  EXPECT_EQ(MedianUs(), 1000u);
  Add(6, 40, /*every_ms=*/1000);
  EXPECT_EQ(MedianUs(), 0u);
  Add(6, 1000, /*every_ms=*/1000);
  EXPECT_EQ(MedianUs(), 1'000'000u);
}

TEST_F(RecentMedianTest, MeanShowsOnlyStallsThatRecur) {
  const auto mean_us = [this] { return median_.MeanUs(now_ns_); };
  Add(9, 1, /*every_ms=*/500);
  EXPECT_EQ(mean_us(), 0u);
  Add(60, 1);
  Add(1, 900);
  EXPECT_EQ(mean_us(), 1000u);
  Add(5, 100);  // one burst
  EXPECT_EQ(mean_us(), 3000u);
  for (int i = 0; i < 20; ++i) {
    Add(3, 1);
    Add(1, 41);
  }
  EXPECT_EQ(MedianUs(), 1000u);
  EXPECT_NEAR(static_cast<double>(mean_us()), 11'000, 1000);
}

TEST(MinuteMean, CountsIdleTimeAsZeroAndForgets) {
  MinuteMean mean;
  EXPECT_EQ(mean.Us(0), 0u);
  for (int64_t s = 0; s < 30; ++s) mean.Add(12 * kMs, s * 1000 * kMs);
  EXPECT_EQ(mean.Us(30'000 * kMs), 6000u);
  for (int64_t s = 30; s < 90; ++s) mean.Add(kMs, s * 1000 * kMs);
  EXPECT_EQ(mean.Us(89'000 * kMs), 1000u);
  EXPECT_EQ(mean.Us(150'000 * kMs), 0u);
}

TEST(UsualTime, FollowsALongerTimeOnlyAfterADay) {
  constexpr int64_t kDayNs = UsualTime::kAdoptAfterNs;
  UsualTime usual;
  for (const uint64_t us : {300, 200, 0}) usual.Add(us, 0);
  usual.Add(250, kDayNs / 2);
  usual.Add(9000, kDayNs);
  EXPECT_EQ(usual.us(), 200u);
  usual.Add(9000, kDayNs / 2 * 3);
  EXPECT_EQ(usual.us(), 9000u);
}

}  // namespace
}  // namespace whale::node::recent_median_test
