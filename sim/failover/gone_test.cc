// Members whose process or host is gone, and faults that only look like that.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>

#include "sim/failover/health_fixture.h"

namespace whale::sim::gone_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

using ProcessGoneTest = HealthTest;
using HostGoneTest = HealthTest;

TEST_F(ProcessGoneTest, CrashedServerIsExcludedByOneChange) {
  for (uint64_t seed = 1; seed <= 18; ++seed) {
    SCOPED_TRACE(seed);
    const auto victim = static_cast<uint32_t>(1 + seed % 3);
    Start(WithDisks(), seed);
    WritePauses pauses(cluster_.get());
    Run(100 * kMillisecond);
    cluster_->CrashServer(victim - 1, /*power=*/false);
    EXPECT_LE(AwaitExclusion(victim), 25 * kMillisecond);
    Run(3 * kSecond);
    EXPECT_EQ(Changes(), 1u);
    EXPECT_EQ(Failovers("process_gone"), 1u);
    // With the writer's own gap of 10 ms.
    EXPECT_LE(pauses.longest_ns(), 90 * kMillisecond);
    cluster_->StartServer(victim - 1);
    EXPECT_TRUE(BecomesWhole());
  }
}

TEST_F(ProcessGoneTest, StatusNamesTheEvidenceAndTheLength) {
  Start(Usual());
  cluster_->CrashServer(2, /*power=*/false);
  Run(3 * kSecond);
  const proto::ClusterStatus status = Status();
  ASSERT_EQ(status.suspicions_size(), 1);
  const proto::Suspicion& suspicion = status.suspicions(0);
  EXPECT_EQ(suspicion.server_id(), 3u);
  EXPECT_EQ(suspicion.cause(), "process_gone");
  EXPECT_THAT(suspicion.evidence(), HasSubstr("servers 1, 2 cannot connect"));
  EXPECT_THAT(suspicion.excluded_from(), UnorderedElementsAre(0));
  EXPECT_NEAR(static_cast<double>(suspicion.age_us()), 3e6, 1e4);
  ASSERT_EQ(status.changes_size(), 1);
  EXPECT_EQ(status.changes(0).cause(), "process_gone");
  EXPECT_GE(status.changes(0).failover_us(), status.changes(0).duration_us());
  cluster_->StartServer(2);
  ASSERT_TRUE(BecomesWhole());
  EXPECT_THAT(Status().suspicions(), IsEmpty());
}

TEST_F(ProcessGoneTest, LeaseDecidesByPolicy) {
  ClusterSetup setup = Usual();
  setup.fast_failover = false;
  Start(setup);
  cluster_->CrashServer(2, /*power=*/false);
  EXPECT_GE(AwaitExclusion(3), kLeaseNs * 3 / 4);
  EXPECT_FALSE(IsMember(3));
}

TEST_F(ProcessGoneTest, NewCoordinatorNeedsNoGrace) {
  Start(Usual());
  cluster_->coordinator().Crash();
  cluster_->CrashServer(0, /*power=*/false);
  Run(100 * kMillisecond);
  cluster_->coordinator().Start();
  // The simulated servers find it with their next regular report.
  EXPECT_LE(AwaitExclusion(1), kLeaseNs / 4 + 50 * kMillisecond);
}

TEST_F(ProcessGoneTest, ShardKeepsItsMinReplicas) {
  Start(Usual());
  cluster_->CrashServer(1, /*power=*/false);
  cluster_->CrashServer(2, /*power=*/false);
  Run(3 * kLeaseNs);
  EXPECT_EQ(Changes(), 0u);
}

TEST_F(ProcessGoneTest, ControlStreamOrCoordinatorAloneChangesNothing) {
  Start(Usual());
  BreakControlStream(1);
  Run(kLeaseNs / 2);
  PlugAll();
  Run(kLeaseNs);
  cluster_->coordinator().Crash();
  Run(100 * kMillisecond);
  cluster_->coordinator().Start();
  Run(3 * kLeaseNs);
  EXPECT_EQ(Changes(), 0u);
}

TEST_F(ProcessGoneTest, OneAccuserIsNotEnough) {
  Start(Usual());
  BreakControlStream(3);
  cluster_->network().FailLink(2, 3, LinkFault::kRefuseDials);
  Run(kLeaseNs / 2);
  EXPECT_EQ(Changes(), 0u);
}

TEST_F(ProcessGoneTest, ServerThatReportsIsNotGone) {
  Start(Usual());
  ResetAndRefuse(3, {1, 2});
  Run(kLeaseNs / 2);
  EXPECT_TRUE(IsMember(3));
  Run(4 * kLeaseNs);
  EXPECT_FALSE(IsMember(3));
  EXPECT_EQ(Failovers("cut_off"), 1u);
}

// Its clients stay, and still have the old map.
TEST_F(ProcessGoneTest, LivePrimaryBehindAResettingProxyServesNothingOld) {
  Start(Usual());
  ASSERT_TRUE(Put("key", "old").ok());
  ASSERT_EQ(Get("key").value_or(""), "old");
  Cut(client_->node(), {kCoordinatorNode});
  BreakControlStream(1);
  ResetAndRefuse(1, {2, 3});
  EXPECT_LE(AwaitExclusion(1), 50 * kMillisecond);
  bool is_written = false;
  const auto writer = cluster_->AddClient();
  writer->Submit({.type = OperationType::kPut,
                  .key = "key",
                  .value = "new",
                  .timeout_ns = 2 * kLeaseNs},
                 [&](const client::OperationResult& result) {
                   is_written = result.status.ok();
                 });
  Await(2 * kLeaseNs, [&] { return is_written; });
  ASSERT_TRUE(is_written);
  EXPECT_NE(Get("key").value_or(""), "old");
}

TEST_F(HostGoneTest, LostHostIsExcluded) {
  for (uint64_t seed = 1; seed <= 9; ++seed) {
    SCOPED_TRACE(seed);
    const auto victim = static_cast<uint32_t>(1 + seed % 3);
    ClusterSetup setup = WithDisks();
    // RDMA gives a connection up sooner.
    if (seed > 6) setup.network.retry_ns = 200 * kMillisecond;
    Start(setup, seed);
    WritePauses pauses(cluster_.get());
    Run(100 * kMillisecond);
    Unplug(victim);
    EXPECT_LE(AwaitExclusion(victim), 430 * kMillisecond);
    Run(3 * kSecond);
    EXPECT_EQ(Changes(), 1u);
    EXPECT_EQ(Failovers("host_gone"), 1u);
    EXPECT_LE(pauses.longest_ns(), 510 * kMillisecond);
    PlugAll();
    EXPECT_TRUE(BecomesWhole());
    EXPECT_EQ(Status().false_alarms(), 1u);
  }
}

TEST_F(HostGoneTest, TwoOfFiveAreLostTogether) {
  ClusterSetup setup = Usual();
  setup.servers = 5;
  Start(setup);
  Unplug(3);
  Unplug(4);
  Run(600 * kMillisecond);
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(1, 2, 5));
}

TEST_F(HostGoneTest, StoppedProcessIsKeptForTheLease) {
  Start(Usual());
  WritePauses pauses(cluster_.get());
  for (uint32_t round = 0; round < 6; ++round) {
    Pause(1 + round % 3, kLeaseNs / 2);
    Run(kLeaseNs);
  }
  EXPECT_EQ(Changes(), 0u);
  Pause(3, 10 * kLeaseNs);
  EXPECT_GE(AwaitExclusion(3), kLeaseNs * 3 / 4);
  EXPECT_FALSE(IsMember(3));
}

TEST_F(HostGoneTest, ShortOutagesExcludeNobody) {
  Start(Usual());
  WritePauses pauses(cluster_.get());
  for (uint32_t round = 0; round < 21; ++round) {
    Unplug(1 + round % 3);
    Run((50 + 5 * round) * kMillisecond);
    PlugAll();
    Run(700 * kMillisecond);
  }
  EXPECT_EQ(Changes(), 0u);
}

// A packet that is lost arrives with its retransmission.
TEST_F(HostGoneTest, LossAndLongRoundTripsExcludeNobody) {
  ClusterSetup setup = Usual();
  setup.network.links.delay_ns = 40 * kMillisecond;
  setup.network.slow_chance = 0.01;
  setup.network.slow_delay_ns = 400 * kMillisecond;
  Start(setup);
  WritePauses pauses(cluster_.get());
  Run(60 * kSecond);
  EXPECT_THAT(Status().failovers(), IsEmpty());
  EXPECT_EQ(Shard().members_size(), 3);
}

TEST_F(HostGoneTest, HostThatRepliesToTheCoordinatorIsNotGone) {
  Start(Usual());
  Cut(3, {1, 2});
  Run(kLeaseNs / 2);
  PlugAll();
  Run(kLeaseNs);
  EXPECT_EQ(Changes(), 0u);
}

TEST_F(HostGoneTest, FlappingHostGetsMorePatience) {
  Start(Usual());
  WritePauses writer(cluster_.get());  // an idle cluster would hardly notice
  for (int round = 0; round < 24; ++round) {
    Unplug(3);
    Run(400 * kMillisecond);
    PlugAll();
    Run(4600 * kMillisecond);
  }
  EXPECT_GE(Status().false_alarms(), 1u);
  EXPECT_LE(Failovers("host_gone"), 3u);
  Unplug(3);
  EXPECT_LE(AwaitExclusion(3), kSecond);
}

TEST_F(HostGoneTest, LongLeaseAsksForPatience) {
  ClusterSetup setup = Usual();
  setup.lease_us = 4'000'000;
  Start(setup);
  Unplug(3);
  EXPECT_GE(AwaitExclusion(3), 3 * kSecond);
  EXPECT_FALSE(IsMember(3));
}

}  // namespace
}  // namespace whale::sim::gone_test
