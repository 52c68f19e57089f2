#include "node/base/moments.h"

#include <gtest/gtest.h>

namespace whale::node::moments_test {
namespace {

constexpr int64_t kMs = 1'000'000;
constexpr uint64_t kToldMs = 1'000'000'000;

class MomentsTest : public testing::Test, public Clock {
 protected:
  int64_t NowNs() override { return time_.now_ns; }
  ClockReading ReadAll() override {
    ++readings_;
    return time_;
  }
  void Tell(uint64_t min_wall_ms, uint64_t max_wall_ms) {
    server_.OnTold(kToldMs, NowNs());
    moments_.OnTold(kToldMs, min_wall_ms, max_wall_ms, this);
  }
  replica::Moment Now() {
    moments_.Refresh(this, NowNs());
    return moments_.At(NowNs(), server_);
  }

  ClockReading time_{.unix_ms = kClusterTimeBeginsMs + kToldMs};
  int readings_ = 0;
  ClusterClock server_;
  Moments moments_;
};

TEST_F(MomentsTest, RangeCoversTheCoordinatorAndAllServers) {
  Tell(kToldMs - 5, kToldMs + 7);
  EXPECT_EQ(Now().earliest_ms, kToldMs - 5);
  EXPECT_EQ(Now().latest_ms, kToldMs + 7);
}

TEST_F(MomentsTest, OneHostConfirmsNoLeapIfThereAreOthers) {
  Tell(kToldMs - 9, 0);
  EXPECT_EQ(Now().heard_ms, kToldMs - 9);
  Tell(kToldMs - 5, kToldMs);
  Tell(kToldMs, 0);
  EXPECT_EQ(Now().heard_ms, kToldMs - 5);
}

// A coordinator that has just begun tells no range.
TEST_F(MomentsTest, OwnWallClockCountsWithoutARange) {
  time_.unix_ms -= 900;
  Tell(0, 0);
  EXPECT_EQ(Now().earliest_ms, kToldMs - 900);
  EXPECT_EQ(Now().latest_ms, kToldMs);
  time_.unix_ms += 1800;
  Tell(0, 0);
  EXPECT_EQ(Now().earliest_ms, kToldMs);
  EXPECT_EQ(Now().latest_ms, kToldMs + 900);
}

TEST_F(MomentsTest, ClockFromBefore2025IsIgnored) {
  time_.unix_ms = 5000;
  Tell(0, 0);
  EXPECT_EQ(moments_.WallMs(NowNs()), 0U);
  EXPECT_EQ(Now().earliest_ms, kToldMs);
}

TEST_F(MomentsTest, SlewMovesNeitherTheCountNorTheOthersClocks) {
  Tell(kToldMs, kToldMs);
  for (int64_t ms = 1; ms <= 12'000; ++ms) {
    time_.unslewed_ns = ms * kMs;
    time_.now_ns = ms * kMs / 12 * 11;
    ASSERT_LT(std::abs(Now().machine_ns - ms * kMs), kMs);
  }
  EXPECT_NEAR(Now().latest_ms, kToldMs + 12'000, 1);
  EXPECT_LE(readings_, 1200);
}

}  // namespace
}  // namespace whale::node::moments_test
