#include "common/cluster_clock.h"

#include <gtest/gtest.h>

namespace whale::cluster_clock_test {
namespace {

constexpr int64_t kMs = 1'000'000;
constexpr int64_t kHourMs = 3'600'000;

TEST(ClusterClockTest, BeginsWithTheToldTimeAndGoesOnByTheMachinesClock) {
  ClusterClock clock;
  EXPECT_FALSE(clock.is_set());
  clock.OnTold(0, 50 * kMs);  // the coordinator does not know the time
  EXPECT_FALSE(clock.is_set());
  clock.OnTold(700'000, 50 * kMs);
  ASSERT_TRUE(clock.is_set());
  EXPECT_EQ(clock.NowMs(50 * kMs), 700'000u);
  EXPECT_EQ(clock.NowMs(80 * kMs), 700'030u);
}

TEST(ClusterClockTest, AWrongCoordinatorMovesItOnlySlowly) {
  ClusterClock clock;
  clock.OnTold(700'000, 0);
  clock.Use();
  // Told every 100 ms for 10 s, by another coordinator an hour ahead.
  for (int64_t ms = 0; ms < 10'000; ms += 100) {
    clock.OnTold(700'000 + ms + kHourMs, ms * kMs);
  }
  EXPECT_EQ(clock.NowMs(10'000 * kMs), 710'200u);
  uint64_t before = 0;
  for (int64_t ms = 10'000; ms <= 20'000; ms += 100) {
    clock.OnTold(1, ms * kMs);  // and by one that is far behind
    EXPECT_GT(clock.NowMs(ms * kMs), before);
    before = clock.NowMs(ms * kMs);
  }
  EXPECT_EQ(before, 720'000u);
}

TEST(ClusterClockTest, StartingServerTakesTheTimeOfTheRunningServers) {
  ClusterClock clock;
  clock.OnTold(700'000 + kHourMs, 0);  // no other server has reported yet
  clock.OnTold(700'100 + kHourMs, 100 * kMs, /*servers_ms=*/700'100);
  EXPECT_EQ(clock.NowMs(100 * kMs), 700'100u);
  EXPECT_EQ(clock.ToldMs(100 * kMs), 700'100 + kHourMs);
}

TEST(ClusterClockTest, ExpiryInUnixTimeMakesUpForAJumpOfTheShardsClock) {
  constexpr int64_t kNow = kClusterTimeBeginsMs + 10 * kHourMs;
  for (const int64_t hours : {9, 10, 11}) {
    EXPECT_EQ(ExpiryAsUnixMs(hours * kHourMs + 700, hours * kHourMs, kNow),
              kNow + 700);
  }
  // The reply was late, or has no time.
  EXPECT_EQ(ExpiryAsUnixMs(10 * kHourMs, 10 * kHourMs - 300, kNow), kNow);
  EXPECT_EQ(ExpiryAsUnixMs(10 * kHourMs, 0, kNow), kNow);
}

TEST(ClusterClockTest, FollowsAClockThatRunsALittleFaster) {
  ClusterClock clock;
  clock.OnTold(1000, 0);
  for (int64_t ms = 100; ms <= 100'000; ms += 100) {
    clock.OnTold(1000 + ms + ms / 100, ms * kMs);
  }
  EXPECT_EQ(clock.NowMs(100'000 * kMs), 101'999u);
}

TEST(ClusterClockTest, SilenceNeitherSavesUpNorContinuesACorrection) {
  ClusterClock clock;
  clock.OnTold(1000, 0);
  clock.Use();
  clock.OnTold(1000 + 2 * kHourMs, kHourMs * kMs);
  EXPECT_EQ(clock.NowMs(kHourMs * kMs), uint64_t{1000 + kHourMs});
  EXPECT_EQ(clock.NowMs((kHourMs + 100) * kMs), uint64_t{1102 + kHourMs});
  EXPECT_EQ(clock.NowMs(2 * kHourMs * kMs), uint64_t{1050 + 2 * kHourMs});
}

TEST(ClusterClockTest, LateLowerBoundDoesNotSetItBack) {
  ClusterClock clock;
  clock.OnTold(1000, 0);
  clock.Use();
  clock.OnTold(kHourMs, 0, 0, {.must_not_gain = true, .min_ms = 9000});
  clock.OnTold(kHourMs, 1000 * kMs, 0, {.min_ms = 9100});
  EXPECT_EQ(clock.NowMs(1000 * kMs), 10'000u);
}

}  // namespace
}  // namespace whale::cluster_clock_test
