// Processes that restart, and the change that follows (protocol, section 8).

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/support/test_size.h"

namespace whale::control::restart_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kFirst = kTestSegmentBytes;

TEST(Restart, OneProcessRestartsAndMembersStayTheSame) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (uint32_t id = 1; id <= 3; ++id) {
    cluster.server(id).Append(0, 4096, kFirst + 1024);
  }
  cluster.Restart(2);
  cluster.Settle();
  cluster.Rounds(2);
  EXPECT_TRUE(cluster.AllActive());
  const proto::StoredShard& shard = cluster.stored_shard(0);
  EXPECT_EQ(shard.epoch(), 2u);
  EXPECT_THAT(shard.members(), ElementsAre(1, 2, 3));
  EXPECT_EQ(shard.committed(), kFirst + 4096);
  EXPECT_EQ(shard.start(), kFirst + 4096);
  ASSERT_EQ(shard.history_size(), 2);
  EXPECT_EQ(shard.history(1).start(), kFirst + 4096);
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(Restart, EverythingRestartsAndGoesOnFromThePools) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  cluster.server(1).Append(0, 8192, kFirst);
  cluster.server(2).Append(0, 4096, kFirst);
  cluster.server(3).Append(0, 4096, kFirst);
  for (uint32_t id = 1; id <= 3; ++id) cluster.Kill(id);
  cluster.Settle();
  cluster.RestartCoordinator();
  cluster.Start(1);
  cluster.Start(3);
  cluster.Settle();
  EXPECT_FALSE(cluster.AllActive());
  EXPECT_THAT(cluster.entry(0).why_not(), HasSubstr("server 2"));
  cluster.Start(2);
  cluster.Settle();
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
  // The backups may have lost the ends of their logs, so the longest counts.
  EXPECT_EQ(cluster.stored_shard(0).committed(), kFirst + 8192);
  EXPECT_EQ(cluster.stored_shard(0).start(), kFirst + 8192);
  EXPECT_EQ(cluster.stored_shard(0).members(0), 1u);
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(Restart, CoordinatorRestartsAndNothingChanges) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  const uint64_t version = cluster.core().map().version();
  cluster.RestartCoordinator();
  cluster.Settle();
  EXPECT_TRUE(cluster.AllActive());
  for (int s = 0; s < 3; ++s) EXPECT_EQ(cluster.stored_shard(s).epoch(), 1u);
  EXPECT_EQ(cluster.stored().leader_term(), 2u);
  EXPECT_GT(cluster.core().map().version(), version);
  EXPECT_NE(cluster.directive(1).lease_us(), 0u);
}

TEST(Restart, CutCountsWhatIsAnnouncedOnlyAtTheEndOfTheEpoch) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (uint32_t id : {1, 2, 3}) cluster.server(id).Deliver(0, 2048);
  cluster.server(1).Deliver(0, 1024);
  cluster.Restart(3);
  cluster.Settle();
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).committed(), kFirst + 2048);
  EXPECT_EQ(cluster.stored_shard(0).start(), kFirst + 3072);
}

TEST(Restart, ServerRestartsInAChangeWhichBeginsAgainWithTheNextEpoch) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(2).deaf = true;  // holds the change up
  cluster.Restart(3);
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).reserved_epoch(), 2u);
  cluster.Restart(1);
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).reserved_epoch(), 3u);
  cluster.server(2).deaf = false;
  cluster.Rounds(3);
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 3u);
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(Stop, LiveMemberThatDoesNotAcknowledgeIsRevokedByTheOthers) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(2).deaf = true;
  cluster.Restart(3);
  cluster.Settle();
  EXPECT_EQ(cluster.directive(1, 0).step(), proto::STEP_STOP);
  EXPECT_EQ(cluster.directive(1, 0).epoch(), 2u);
  cluster.Advance(600 * kMs);
  cluster.Settle();
  EXPECT_EQ(cluster.directive(1, 0).step(), proto::STEP_SEAL);
  EXPECT_THAT(cluster.directive(1, 0).revoke(), ElementsAre(2));
  EXPECT_THAT(cluster.entry(0).why_not(), HasSubstr("waits for server 2"));
  cluster.server(2).deaf = false;
  cluster.Rounds(1);
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
}

TEST(Stop, RestartedProcessNeedsNoRevocation) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.Restart(3);
  while (cluster.directive(1, 0).step() != proto::STEP_SEAL) {
    ASSERT_TRUE(cluster.Step());
  }
  EXPECT_THAT(cluster.directive(1, 0).revoke(), IsEmpty());
  EXPECT_THAT(cluster.directive(1, 0).members(), ElementsAre(1, 2, 3));
}

TEST(Stop, NewProcessDoesNotSpeakForTheOneThatServed) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(2).deaf = true;  // so that server 1 stops first
  cluster.LosePool(1);
  for (int i = 0; i < 100 && cluster.stored_shard(0).reserved_epoch() == 0; ++i)
    cluster.Rounds(1);
  cluster.Settle();
  ASSERT_EQ(cluster.server(1).shard(0).phase(), proto::SHARD_STOPPED);
  ASSERT_EQ(cluster.directive(3, 0).step(), proto::STEP_STOP);
  cluster.server(2).deaf = false;
  cluster.Say(2);
  while (cluster.directive(3, 0).step() != proto::STEP_SEAL) {
    ASSERT_TRUE(cluster.Step());
  }
  EXPECT_THAT(cluster.directive(3, 0).revoke(), ElementsAre(1));
}

TEST(History, KeepsOnlyEpochsThatMembersMustTellApart) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (int i = 0; i < SampleOrFull(100, 1000); ++i) {
    for (const uint32_t id : {1, 2, 3}) {
      cluster.server(id).Append(0, 4096, kFirst);
      cluster.server(id).shard(0).set_durable(
          cluster.server(id).shard(0).announced());
    }
    cluster.Restart(1 + i % 3);
    cluster.Settle();
    ASSERT_EQ(cluster.stored_shard(0).epoch(), 2u + i);
    ASSERT_LE(cluster.stored_shard(0).history_size(), 2);
  }
  // One of them gets no values: what they overwrite there must not count.
  for (int i = 0; i < 10; ++i) {
    for (const uint32_t id : {1, 2, 3}) cluster.server(id).Append(0, 4096, 0);
    const uint64_t durable = cluster.server(3).shard(0).durable();
    cluster.Restart(1);
    cluster.Settle();
    cluster.server(3).shard(0).set_durable(durable);
    ASSERT_EQ(cluster.stored_shard(0).history_size(), 2 + i);
  }
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

}  // namespace
}  // namespace whale::control::restart_test
