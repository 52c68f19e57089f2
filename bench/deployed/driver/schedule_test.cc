#include "bench/deployed/driver/schedule.h"

#include <gtest/gtest.h>

namespace whale::bench::deployed::schedule_test {

constexpr int64_t kMs = 1'000'000;

// A store that serves one request at a time, and stalls at the first.
Tally Serve(const Plan& plan, int64_t service_ns, int64_t stall_ns = 0,
            const absl::Status& status = absl::OkStatus()) {
  int64_t now_ns = 0;
  Schedule schedule(plan, now_ns);
  while (!schedule.is_done()) {
    if (const auto id = schedule.Next(now_ns)) {
      now_ns += now_ns == 0 ? service_ns + stall_ns : service_ns;
      schedule.Finish(*id, status, now_ns);
    } else {
      now_ns = schedule.wake_ns();
    }
  }
  return schedule.tally();
}

TEST(Schedule, ArrivalsArePoisson) {
  const Tally tally = Serve({.rate = 500, .duration_ns = 100'000 * kMs}, kMs);
  EXPECT_NEAR(tally.latency_ns.count(), 50'000, 1000);
  // The mean of an M/D/1 queue at half load.
  EXPECT_NEAR(tally.latency_ns.Mean(), 1.5 * kMs, 0.05 * kMs);
  EXPECT_FALSE(tally.overloaded);
}

TEST(Schedule, StallCountsForQueuedRequests) {
  const Tally tally =
      Serve({.rate = 10'000, .duration_ns = 1000 * kMs}, 1, 500 * kMs);
  EXPECT_NEAR(tally.latency_ns.Percentile(75), 250 * kMs, 20 * kMs);
  EXPECT_FALSE(tally.overloaded);
}

TEST(Schedule, OverloadEndsTheRun) {
  const Tally tally = Serve({.rate = 2000, .operations = 2000}, kMs);
  EXPECT_TRUE(tally.overloaded);
  EXPECT_NEAR(tally.latency_ns.count(), 1200, 1);
}

TEST(Schedule, ClosedLoopReachesDurationAndCount) {
  const Plan plan = {.duration_ns = 100 * kMs, .operations = 50};
  EXPECT_EQ(Serve(plan, kMs).latency_ns.count(), 100U);
  EXPECT_EQ(Serve(plan, 1000 * kMs).latency_ns.count(), 50U);
}

TEST(Schedule, ErrorsAreNoSamples) {
  const Tally tally = Serve({.operations = 3}, kMs, 0, absl::UnknownError("x"));
  EXPECT_EQ(tally.latency_ns.count(), 0U);
  EXPECT_EQ(tally.errors, 3U);
  EXPECT_EQ(tally.first_error, "UNKNOWN: x");
}

}  // namespace whale::bench::deployed::schedule_test
