// Keys and sessions do not end early on a slow network.
#include <gtest/gtest.h>

#include "sim/checkers/linearizability.h"
#include "sim/cluster_fixture.h"
#include "sim/workload.h"

namespace whale::sim::lifetimes_test {
namespace {

using LifetimesTest = ClusterTest;

// The primary looks for idle sessions before the first write can arrive.
TEST_F(LifetimesTest, NewSessionHasAWholeLease) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.session_lease_ns = 160 * kMillisecond;
  setup.network.min_delay_ns = 5 * kMillisecond;
  setup.network.max_delay_ns = 6 * kMillisecond;
  Form(1, setup);
  Run(2 * kSecond);
  EXPECT_EQ(Put("key", "value"), absl::OkStatus());
}

// Backups fetch values from the primary. Meanwhile the keys are renewed, and
// the lifetimes of the fetched values end.
TEST_F(LifetimesTest, KeyThatIsRenewedInTimeIsNeverAbsentAtABackup) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.mirrors = 0;
  setup.by_value_max_bytes = 0;
  setup.network.slow_chance = 0.05;
  setup.network.slow_delay_ns = 3 * kMillisecond;
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    Form(seed, setup);
    Run(kSecond);
    checkers::History history;
    Workload workload(cluster_.get(),
                      {.keys = 3,
                       .in_flight = 3,
                       .max_value_bytes = 100,
                       .think_ns = 100 * kMicrosecond,
                       .puts = 2,
                       .deletes = 0,
                       .compares = 8,
                       .delete_ifs = 0,
                       .lifetimes = 1,
                       .max_lifetime_ms = 5,
                       .pinned_replica = 0.6},
                      &history);
    workload.Start();
    Run(kSecond);
    workload.Stop();
    Run(3 * kSecond);
    ASSERT_EQ(checkers::CheckLinearizability(history).problem, "") << seed;
  }
}

}  // namespace
}  // namespace whale::sim::lifetimes_test
