// Keys and sessions end in time, on a slow network and with wrong clocks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/checkers/linearizability.h"
#include "sim/clock_faults.h"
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

TEST_F(LifetimesTest, ExpiredKeyIsNotServedWhileNoTimeRecordFits) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.window_bytes = 64 << 10;
  setup.lease_us = 5'000'000;
  Form(1, setup);
  Run(7 * kSecond);
  PutAll({"key"}, "secret", /*lifetime_ms=*/1000);
  cluster_->network().FailLink(2, 3, LinkFault::kStallDials);  // the chain
  while (Put("other", std::string(20'000, 'v')).ok()) {
  }
  Run(kSecond);
  EXPECT_FALSE(Get("key").ok());
  const client::OperationResult list = Do(OperationType::kList, "key", "");
  EXPECT_THAT(list.value, testing::Not(testing::HasSubstr("key")));
  cluster_->network().RepairLinks();
  EXPECT_TRUE(absl::IsNotFound(Get("key").status()));
}

TEST_F(LifetimesTest, WeakReadsDoNotServeAnExpiredKey) {
  Form(1, {.shards = 1});
  Run(kSecond);
  for (const auto level :
       {client::ReadLevel::kSession, client::ReadLevel::kStale}) {
    for (const uint32_t replica : {1, 3}) {
      PutAll({"key"}, "secret", /*lifetime_ms=*/100);
      Run(150 * kMillisecond);  // before the primary orders the time by itself
      const client::OperationResult result =
          Do({.key = "key", .read_level = level, .replica = replica});
      EXPECT_TRUE(absl::IsNotFound(result.status)) << result.status;
    }
  }
}

TEST_F(LifetimesTest, TtlKeepsItsLengthWhileTheClockJumps) {
  Form(1, {.shards = 2});
  ClockFaults faults(cluster_.get(), /*seed=*/1);
  faults.Start();
  Run(40 * kSecond);
  EXPECT_EQ(faults.problem(), "");
  EXPECT_GT(faults.expired_keys(), 10u);
  EXPECT_EQ(cluster_->Failure(), "");
}

// With leases, most servers are slow and most coordinators fast.
TEST_F(LifetimesTest, TtlKeepsItsLengthWhileClocksJumpAndSlew) {
  ClusterSetup setup;
  setup.shards = 3;
  setup.fast_failover = false;
  setup.max_drift_ppm = kSlewPpm;
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    Form(seed, setup);
    ClockFaults faults(cluster_.get(), seed);
    faults.Start();
    Run(10 * kSecond);
    EXPECT_EQ(faults.problem(), "") << seed;
    EXPECT_GE(faults.expired_keys(), 3u) << seed;
  }
}

TEST_F(LifetimesTest, StatusWarnsOfAJumpUntilTheClockIsBack) {
  Form(1, {.shards = 1});
  Run(kSecond);
  cluster_->coordinator().SetClockError(60'000);
  Run(kSecond);
  EXPECT_THAT(
      cluster_->coordinator().Warnings(),
      testing::HasSubstr("shard 0 is 59 s behind this coordinator's: a server "
                         "had a wrong clock, a server "
                         "was paused, or a coordinator's clock has jumped"));
  cluster_->coordinator().SetClockError(0);
  Run(kSecond);
  EXPECT_EQ(cluster_->coordinator().Warnings(), "");
}

}  // namespace
}  // namespace whale::sim::lifetimes_test
