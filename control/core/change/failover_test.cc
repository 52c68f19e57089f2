// Servers that are away, silent or cut off: who goes on, and when.

#include <set>

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::failover_test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kFirst = kTestSegmentBytes;

TEST(Away, ShardStaysAsItIsWhileTheLeaseLasts) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.Kill(3);
  cluster.Settle();
  cluster.Rounds(5);  // 1.5 s; the lease is 2 s
  EXPECT_FALSE(cluster.AllActive());
  EXPECT_THAT(
      cluster.entry(0).why_not(),
      HasSubstr("server 3 is unreachable; the shard goes on when it returns "
                "or its lease is over"));
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);
  EXPECT_EQ(cluster.directive(1, 0).step(), proto::STEP_ACTIVATE);
  cluster.Start(3);
  cluster.Settle();
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 2, 3));
}

TEST(Away, ServerWhoseDataThreadsStandStillHangs) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (int i = 0; i < 10; ++i) {
    cluster.Advance(300 * kMs);
    for (uint32_t id : {1, 2, 3}) {
      if (id == 2) {
        auto& progress = cluster.server(2).base;
        progress.set_data_progress(progress.data_progress() - 1);
      }
      cluster.Say(id);
    }
    cluster.Settle();
  }
  EXPECT_THAT(cluster.entry(0).why_not(), HasSubstr("server 2 hangs"));
  EXPECT_EQ(cluster.directive(2).lease_us(), 0u);
  EXPECT_NE(cluster.directive(1).lease_us(), 0u);
}

TEST(Away, LeavingServerIsShuttingDown) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(2).base.set_leaving(true);
  cluster.Say(2);
  cluster.Settle();
  EXPECT_THAT(cluster.entry(0).why_not(),
              HasSubstr("server 2 is shutting down"));
  cluster.Restart(2);
  cluster.Settle();
  EXPECT_TRUE(cluster.AllActive());
}

TEST(DeadConnection, DeadConnectionBetweenLivePeersLeadsToANewEpoch) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(1).base.add_dead_peers(3);
  cluster.Say(1);
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
  EXPECT_TRUE(cluster.AllActive());
  // A report that persists does not count again at once.
  cluster.Say(1);
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
  // It counts again after a while.
  cluster.Rounds(4);
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 3u);
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(DeadConnection, DeadConnectionToAServerThatIsAwayChangesNothing) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.Kill(3);
  cluster.Settle();
  cluster.server(1).base.add_dead_peers(3);
  cluster.Say(1);
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);
  EXPECT_EQ(cluster.stored_shard(0).reserved_epoch(), 0u);
}

TEST(Failover, TheOthersGoOnWhenTheLeaseIsOver) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (uint32_t id = 1; id <= 3; ++id) {
    cluster.server(id).Append(0, 4096, kFirst + 1024);
  }
  cluster.Kill(1);
  cluster.Rounds(8);
  EXPECT_TRUE(cluster.AllActive());
  const proto::StoredShard& shard = cluster.stored_shard(0);
  EXPECT_EQ(shard.epoch(), 2u);
  EXPECT_THAT(shard.members(), ElementsAre(2, 3));
  EXPECT_EQ(shard.committed(), kFirst + 4096);
  EXPECT_THAT(cluster.core().Status(cluster.now_ns).warnings(),
              Contains(HasSubstr("2 of 3 replicas")));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(Failover, ExcludedServerIsRevoked) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.lost_reports = {1};
  while (cluster.directive(2, 0).step() != proto::STEP_SEAL) {
    if (cluster.Step()) continue;
    cluster.Advance(300 * kMs);
    cluster.Say(2);
    cluster.Say(3);
    ASSERT_LT(cluster.now_ns, 10'000 * kMs);
  }
  EXPECT_THAT(cluster.directive(2, 0).revoke(), ElementsAre(1));
  EXPECT_THAT(cluster.directive(2, 0).members(), ElementsAre(2, 3));
  // Nobody lets it in again before it has ended its epoch.
  for (const proto::Peer& peer : cluster.directive(2).peers()) {
    EXPECT_NE(peer.server_id(), 1u);
  }
}

TEST(Failover, ReturningServerBecomesTheLastMember) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.lost_reports = {1};  // it does not know that it is silent
  cluster.Rounds(10);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  cluster.lost_reports.clear();
  cluster.Say(1);
  cluster.Settle();
  EXPECT_EQ(cluster.server(1).shard(0).ended_epoch(),
            cluster.stored_shard(0).epoch());
  cluster.Rounds(10);
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3, 1));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(Failover, OverfullLearnerIsNotTakenIn) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.lost_reports = {1};
  cluster.Rounds(10);
  cluster.lost_reports.clear();
  cluster.server(1).shard(0).set_fullness(1100);
  cluster.Rounds(60);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  cluster.server(1).shard(0).set_fullness(950);
  cluster.Rounds(10);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3, 1));
}

TEST(Failover, LearnerThatWillBeOverfullIsNotTakenIn) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.lost_reports = {1};
  cluster.Rounds(10);
  cluster.lost_reports.clear();
  cluster.server(1).shard(0).set_capacity_bytes(1000);
  cluster.server(2).shard(0).set_live_bytes(1001);
  cluster.Rounds(60);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  cluster.server(2).shard(0).set_live_bytes(1000);
  cluster.Rounds(10);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3, 1));
}

TEST(Failover, LearnerWithoutSlotsForDataIsNotTakenIn) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.lost_reports = {1};
  cluster.Rounds(10);
  cluster.lost_reports.clear();
  cluster.server(2).shard(0).set_slots(100);
  for (const uint32_t slots : {0, 5}) {
    cluster.server(1).shard(0).set_slots(slots);
    cluster.Rounds(60);
    EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  }
  cluster.server(1).shard(0).set_slots(6);
  cluster.Rounds(10);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3, 1));
}

TEST(Failover, LearnerThatRestartsItsCopyIsNotTakenIn) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.lost_reports = {1};
  cluster.Rounds(10);
  cluster.lost_reports.clear();
  cluster.Say(1);
  // It has caught up, and the members end their epoch to take it in.
  while (cluster.directive(1, 0).step() != proto::STEP_SEAL ||
         cluster.directive(1, 0).members_size() < 3) {
    if (cluster.Step()) continue;
    cluster.Advance(300 * kMs);
    for (const uint32_t server : {1, 2, 3}) cluster.Say(server);
    ASSERT_LT(cluster.now_ns, 20'000 * kMs);
  }
  cluster.server(1).shard(0).set_incomplete(true);
  cluster.Rounds(10);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  cluster.server(1).shard(0).set_incomplete(false);
  cluster.Rounds(10);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3, 1));
}

TEST(Failover, TooFewServersWaitAndSaySo) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.Kill(1);
  cluster.Kill(2);
  cluster.Rounds(20);
  EXPECT_FALSE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);
  EXPECT_THAT(
      cluster.entry(0).why_not(),
      HasSubstr(
          "server 1 is unreachable, server 2 is unreachable; the shard needs 2 "
          "replicas to go on and has 1"));
  cluster.Start(2);
  cluster.Rounds(2);
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
}

TEST(Failover, ServerThatDoesNotDoWhatItIsToldIsExcluded) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(2).deaf = true;
  cluster.Restart(3);
  cluster.Rounds(20);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 3));
  EXPECT_TRUE(cluster.AllActive());
  cluster.server(2).deaf = false;
  cluster.Rounds(20);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 3, 2));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(Failover, NewCoordinatorGivesServersTimeToComeBackToIt) {
  ClusterOptions options = WithShards(1);
  options.lease_us = 1'000'000;
  FakeCluster cluster(options);
  cluster.Form();
  cluster.lost_reports = {3};
  cluster.RestartCoordinator();
  cluster.Rounds(5);
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);
  cluster.Rounds(5);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 2));
}

TEST(Failover, PrimariesAreSpreadEvenlyAgain) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  cluster.Kill(1);
  cluster.Rounds(10);
  cluster.Start(1);
  cluster.Rounds(40);
  EXPECT_TRUE(cluster.AllActive());
  std::set<uint32_t> primaries;
  for (int s = 0; s < 3; ++s) {
    EXPECT_EQ(cluster.stored_shard(s).members_size(), 3);
    primaries.insert(cluster.stored_shard(s).members(0));
  }
  EXPECT_THAT(primaries, ElementsAre(1, 2, 3));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

}  // namespace
}  // namespace whale::control::failover_test
