// What the coordinator tells servers about their wall clocks.

#include "control/core/testing/fake_cluster.h"
#include "gtest/gtest.h"

namespace whale::control::wall_clocks_test {
namespace {

// A coordinator cannot tell its own pause from a leap of its clock. A server
// that took the leap for time that has passed would end TTLs early.
TEST(WallClocksTest, LeapOfTheCoordinatorDoesNotRaiseTheEarliestClock) {
  constexpr uint64_t kWallMs = 1'800'000'000'000;
  constexpr int64_t kLeapMs = 3'600'000;
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (const uint32_t id : {1, 2, 3}) {
    cluster.server(id).base.set_wall_ms(kWallMs);
    cluster.Say(id);
  }
  cluster.Settle();

  // Server 1 shares the coordinator's host.
  cluster.core().OnDelay(cluster.now_ns, cluster.now_ns + kLeapMs * kMs);
  cluster.now_ns += kLeapMs * kMs;
  cluster.server(1).base.set_wall_ms(kWallMs + kLeapMs);
  cluster.Say(1);
  ASSERT_TRUE(cluster.Step());
  ASSERT_EQ(cluster.directive(1).max_wall_ms(), kWallMs + kLeapMs);
  EXPECT_GE(cluster.directive(1).min_wall_ms(), kWallMs);
  EXPECT_LT(cluster.directive(1).min_wall_ms(), kWallMs + 1000);
}

}  // namespace
}  // namespace whale::control::wall_clocks_test
