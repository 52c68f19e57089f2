// A coordinator whose store is slow, or whose process stalls.
#include <gtest/gtest.h>

#include <cstdint>

#include "sim/failover/health_fixture.h"

namespace whale::sim::slow_coordinator_test {
namespace {

using SlowCoordinatorTest = HealthTest;

constexpr int64_t kStoreCallNs = 1500 * kMillisecond;

TEST_F(SlowCoordinatorTest, SlowStorePausesNothingAndAFailoverTakesTwoWrites) {
  for (uint32_t victim = 1; victim <= 3; ++victim) {
    SCOPED_TRACE(victim);
    Start(Usual(), victim);
    WritePauses pauses(cluster_.get());
    Run(100 * kMillisecond);
    cluster_->coordinator().SetStoreDelay(kStoreCallNs);
    ASSERT_TRUE(cluster_->coordinator().RotateKey());
    Run(3 * kLeaseNs);
    EXPECT_EQ(Changes(), 0U);
    EXPECT_LE(pauses.longest_ns(), 20 * kMillisecond);

    cluster_->CrashServer(victim - 1, /*power=*/false);
    Run(4 * kStoreCallNs);
    EXPECT_FALSE(IsMember(victim));
    EXPECT_EQ(Changes(), 1U);
    EXPECT_GE(pauses.longest_ns(), 2 * kStoreCallNs);
    EXPECT_LE(pauses.longest_ns(), 2 * kStoreCallNs + 500 * kMillisecond);
  }
}

TEST_F(SlowCoordinatorTest, StallIsNoSilence) {
  Start(Usual());
  WritePauses pauses(cluster_.get());
  Run(100 * kMillisecond);
  cluster_->coordinator().PauseUntil(world_->now_ns() + 2 * kLeaseNs);
  Run(4 * kLeaseNs);
  EXPECT_EQ(Changes(), 0U);
  EXPECT_LE(pauses.longest_ns(), 20 * kMillisecond);
}

TEST_F(SlowCoordinatorTest, StreamThatBreaksInAStallMayReturn) {
  Start(Usual());
  cluster_->coordinator().PauseUntil(world_->now_ns() + 2 * kLeaseNs);
  BreakControlStream(3);
  Run(2 * kLeaseNs + kLeaseNs / 4);
  PlugAll();
  Run(2 * kLeaseNs);
  EXPECT_EQ(Changes(), 0U);
}

TEST_F(SlowCoordinatorTest, ServerThatStaysSilentIsExcludedAfterTheStall) {
  Start(Usual());
  cluster_->coordinator().PauseUntil(world_->now_ns() + 2 * kLeaseNs);
  Cut(3, {kCoordinatorNode});
  Run(2 * kLeaseNs);
  EXPECT_LE(AwaitExclusion(3), kLeaseNs + 200 * kMillisecond);
}

}  // namespace
}  // namespace whale::sim::slow_coordinator_test
