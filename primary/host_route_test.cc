#include "primary/host_route.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace whale::primary::host_route_test {
namespace {

constexpr int64_t kMs = 1'000'000;

// What a host commits and passes on in a report's time.
struct Load {
  uint64_t chain_bytes = 100'000;
  uint64_t by_value_bytes = 100'000;
  uint64_t backup_bytes = 0;
  int64_t report_ns = HostRoute::kReportNs;
};

class HostRouteTest : public testing::Test {
 protected:
  // Returns the share of the time in which records went by value.
  double Run(const Load& load, int64_t for_ns) {
    int64_t by_value_ns = 0;
    for (int64_t ns = 0; ns < for_ns; ns += load.report_ns) {
      const bool by_value = route_.sends_by_value();
      by_value_ns += by_value ? load.report_ns : 0;
      now_ns_ += load.report_ns;
      route_.Report(
          {},
          {.commits = 10,
           .spared_bytes = by_value ? load.by_value_bytes : load.chain_bytes,
           .backup_bytes = load.backup_bytes},
          now_ns_);
    }
    return static_cast<double>(by_value_ns) / static_cast<double>(for_ns);
  }

  HostRoute route_;
  int64_t now_ns_ = 1000 * kMs;
};

TEST_F(HostRouteTest, EvenLoadGoesByValue) {
  EXPECT_EQ(Run({.backup_bytes = 100'000}, 100 * kMs), 1);
}

TEST_F(HostRouteTest, RouteFollowsTheLoadWithinThreePeriods) {
  for (int i = 0; i < 5; ++i) {
    EXPECT_LE(Run({.by_value_bytes = 30'000}, 10 * kMs), 0.3);
    EXPECT_GE(Run({.backup_bytes = 100'000}, 10 * kMs), 0.7);
  }
}

TEST_F(HostRouteTest, HotHostKeepsTheFasterRoute) {
  EXPECT_GT(Run({.by_value_bytes = 130'000}, 1000 * kMs), 0.95);
  EXPECT_LT(Run({.by_value_bytes = 90'000}, 1000 * kMs), 0.01);
  Run({.by_value_bytes = 130'000}, 4000 * kMs);
  EXPECT_GT(Run({.by_value_bytes = 130'000}, 1000 * kMs), 0.95);
}

// At a fixed rate no trial can win, and a slower route builds a queue.
TEST_F(HostRouteTest, TrialsThatFailTakeAboutAThousandthOfTheTime) {
  for (const uint64_t by_value_bytes : {25'000, 80'000, 100'000}) {
    for (const int64_t report_ns : {kMs / 10, 10 * kMs, 100 * kMs}) {
      const Load load{.by_value_bytes = by_value_bytes, .report_ns = report_ns};
      Run(load, 100 * report_ns);
      EXPECT_LT(Run(load, 100'000 * report_ns), 0.0012)
          << by_value_bytes << " bytes in " << report_ns << " ns";
    }
  }
}

TEST_F(HostRouteTest, IdleTimeInATrialDoesNotEndAllTrials) {
  const Load load{.by_value_bytes = 130'000};
  while (route_.sends_by_value()) Run(load, load.report_ns);
  while (!route_.sends_by_value()) Run(load, load.report_ns);
  now_ns_ += 86'400'000 * kMs;
  Run(load, 65'000 * kMs);
  EXPECT_GT(Run(load, 1000 * kMs), 0.95);
}

}  // namespace
}  // namespace whale::primary::host_route_test
