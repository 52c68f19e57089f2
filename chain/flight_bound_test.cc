#include "chain/flight_bound.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace whale::chain::flight_bound_test {
namespace {

constexpr int64_t kMs = 1'000'000;

// A sender that always has its bound in flight, on a path with this round trip
// and rate.
uint64_t SettledBound(uint64_t first_bytes, int64_t round_trip_ns,
                      uint64_t bytes_per_ms) {
  FlightBound bound(first_bytes, {.gain = 2});
  int64_t now_ns = 0;
  for (uint64_t round = 1; round < 40; ++round) {
    const uint64_t bytes =
        round == 1 ? 1 : std::min<uint64_t>(bound.bytes(), 1 << 30);
    bound.Time(round, bytes, /*is_lone=*/round == 1, now_ns);
    now_ns += std::max(round_trip_ns,
                       static_cast<int64_t>(bytes * kMs / bytes_per_ms));
    EXPECT_FALSE(bound.OnDone(round - 1, now_ns));
    EXPECT_TRUE(bound.OnDone(round, now_ns));
  }
  return bound.bytes();
}

TEST(FlightBound, SettlesAtTwoRoundTripsFromAboveAndBelow) {
  for (const uint64_t first : {uint64_t{64 << 10}, FlightBound::kMaxBytes}) {
    EXPECT_NEAR(SettledBound(first, 20 * kMs, 125'000), 5e6, 1e4);
  }
}

TEST(FlightBound, ShortPathsMayHaveAShortQueue) {
  EXPECT_NEAR(SettledBound(FlightBound::kMaxBytes, 10'000, 1'000'000), 4e6,
              1e4);
}

TEST(FlightBound, PauseOfAnIdleSenderChangesNothing) {
  FlightBound bound(1 << 20, {.gain = 2});
  bound.Time(1, 5000, /*is_lone=*/false, 0);
  bound.OnDone(1, 500 * kMs);
  EXPECT_EQ(bound.bytes(), 1U << 20);
}

}  // namespace
}  // namespace whale::chain::flight_bound_test
