// A server returns with a pool that may have the only copy of some writes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/core/state/server_list.h"
#include "control/core/status/cluster_verdict.h"
#include "logstore/lineage.h"
#include "sim/recovery/recovery_fixture.h"

namespace whale::sim::kept_pools_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::UnorderedElementsAre;

class KeptPoolsTest : public RecoveryTest {
 protected:
  // Server 4 is in the cluster, but runs only if a test starts it.
  void Begin() {
    StartOn({{1, 2, 3}});
    Kill(4);
    ASSERT_TRUE(Put("key", "first").ok());
    Run(2 * kSecond);
  }
  void Recover(const Servers& servers) {
    KillAll();
    cluster_->store().PutBack(std::nullopt);
    StartAndWait(servers);
    ASSERT_TRUE(Admin("recover")) << Warnings();
    StartAndWait({});
    ASSERT_TRUE(Serves()) << Warnings();
  }
  // Only the pools of servers 1 and 2 have the last write.
  void WriteWithoutServer3() {
    Begin();
    Kill(3);
    ASSERT_TRUE(Serves());
    Run(2 * kSecond);
    only_copy_ = Do(OperationType::kPut, "key", "only copy").version;
    Run(2 * kSecond);
  }
  void LoseTwoHosts() {
    WriteWithoutServer3();
    KillAll();
    ServerOf(2).LosePool();
    Recover({2, 3});
  }
  void KeepPoolBesideASpareServer() {
    LoseTwoHosts();
    StartAndWait({1});
    // The recovery has not heard of it.
    cluster_->coordinator().Ask([](proto::StoredState* state) {
      state->add_servers()->set_server_id(4);
      return absl::StatusOr<std::string>("");
    });
    StartAndWait({4});
    StartAndWait({});
  }
  // Each adds an entry to the lineage.
  void RestartAll(const Servers& servers, size_t times) {
    for (size_t i = 0; i < times; ++i) {
      for (const uint32_t id : servers) Kill(id);
      for (const uint32_t id : servers) Restart(id);
      Run(100 * kMillisecond);
      ASSERT_TRUE(Serves()) << Warnings();
    }
  }
  void ExpectKept(uint32_t id) {
    EXPECT_TRUE(Serves()) << Warnings();
    EXPECT_FALSE(control::Contains(Stored(0).members(), id));
    EXPECT_EQ(ReportOf(id).phase(), proto::SHARD_RELEASED);
    EXPECT_GT(ReportOf(id).announced(), only_copy_);
    EXPECT_LT(ReportOf(id).epoch(), Stored(0).epoch());
    EXPECT_THAT(Warnings(),
                HasSubstr(absl::StrCat("server ", id, " may have")));
  }
  void ExpectWhole(const std::string& value) {
    StartAndWait({});
    ASSERT_EQ(Stored(0).members_size(), 3) << Warnings();
    EXPECT_THAT(Stored(0).kept_logs(), IsEmpty());
    for (const uint32_t id : control::ServerList(Stored(0).members())) {
      EXPECT_EQ(Get("key", id).value_or("absent"), value) << "server " << id;
    }
  }
  void FollowTheAdvice() {
    const std::vector<std::string> advice = AdviceIn(Warnings());
    ASSERT_THAT(advice, ElementsAre(HasSubstr("choose-branch 0")));
    ASSERT_TRUE(Admin(advice.front()));
  }

  uint64_t only_copy_ = 0;
};

TEST_F(KeptPoolsTest, PoolOutlastsAnAcceptedLossUntilItIsReleased) {
  LoseTwoHosts();
  StartAndWait({1});
  ExpectKept(1);
  const proto::ClusterStatus status = cluster_->coordinator().Status().value();
  EXPECT_THAT(status.moves(), IsEmpty());
  EXPECT_EQ(control::VerdictOf(status, {}).level(), "degraded");

  KillAll();
  StartAndWait({1, 2, 3});
  ExpectKept(1);
  EXPECT_FALSE(Admin("choose-branch 0 1"));
  const uint64_t mark = LossMark();
  FollowTheAdvice();
  ExpectWhole("first");
  EXPECT_EQ(LossMark(), mark);
}

TEST_F(KeptPoolsTest, LastWriteIsKeptAlthoughThePoolDoesNotKnowOfItsCommit) {
  Begin();
  CopyPool(3);
  // Server 2 loses all that reaches it after the record, as in a power loss.
  const size_t records = RecordsOfRun(ServerOf(2), ShardId(0)).size();
  client_->Submit(
      {.type = OperationType::kPut, .key = "key", .value = "only copy"},
      [this](const client::OperationResult& put) { only_copy_ = put.version; });
  while (RecordsOfRun(ServerOf(2), ShardId(0)).size() == records) {
    ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
  }
  CopyPool(2);
  Run(kSecond);
  ASSERT_GT(only_copy_, 0U);
  KillAll();
  for (const uint32_t id : {2, 3}) PutPoolBack(id);
  ServerOf(1).LosePool();
  Recover({1, 3});
  StartAndWait({2});
  ASSERT_LE(ReportOf(2).committed(), only_copy_);
  ExpectKept(2);
}

TEST_F(KeptPoolsTest, RunningLearnerIsKeptIfItReturnsBeforeTheFirstCut) {
  Begin();
  Kill(1);
  Run(3 * kSecond);
  SetCopyRate(64 << 10);
  Run(2 * kSecond);
  CopyPool(3);
  only_copy_ = Do(OperationType::kPut, "key", "only copy").version;
  Write(50);
  // Server 1 copies these writes. Without a coordinator, it does not join.
  Restart(1);
  Run(500 * kMillisecond);
  cluster_->coordinator().Crash();
  Run(5 * kSecond);
  ASSERT_EQ(ReportOf(1).phase(), proto::SHARD_LEARNING);
  ASSERT_GT(ReportOf(1).committed(), only_copy_);

  ServerOf(1).PauseUntil(world_->now_ns() + 5100 * kMillisecond);
  Kill(2);
  Kill(3);
  ServerOf(2).LosePool();
  PutPoolBack(3);
  cluster_->store().PutBack(std::nullopt);
  StartAndWait({2, 3});
  const auto wait_us = static_cast<int64_t>(
      cluster_->coordinator().Recover({}).value().wait_us());
  ServerOf(1).PauseUntil(world_->now_ns() + (wait_us + 1) * kMicrosecond);
  ASSERT_TRUE(Admin("recover")) << Warnings();
  StartAndWait({});
  StartAndWait({});
  EXPECT_EQ(Get("key", 3).value_or("absent"), "first");
  ExpectKept(1);
}

TEST_F(KeptPoolsTest, SpareServerBecomesTheThirdReplica) {
  KeepPoolBesideASpareServer();
  EXPECT_THAT(Stored(0).members(), UnorderedElementsAre(2, 3, 4));
  ExpectKept(1);
  EXPECT_FALSE(Admin("move-shard 0 4 1"));

  FollowTheAdvice();
  ExpectWhole("first");
  EXPECT_EQ(ReportOf(1).phase(), proto::SHARD_ABSENT);
  EXPECT_TRUE(Admin("move-shard 0 4 1"));
}

TEST_F(KeptPoolsTest, DrainEndsOnlyAfterTheReleaseOfThePool) {
  KeepPoolBesideASpareServer();
  proto::CheckPlanRequest check;
  check.mutable_drain()->set_server_id(1);
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanDrain(check.drain(), state);
  }));
  StartAndWait({});
  EXPECT_FALSE(cluster_->coordinator().IsDone(check));
  EXPECT_THAT(cluster_->coordinator().Status()->draining(), ElementsAre(1));
  FollowTheAdvice();
  StartAndWait({});
  EXPECT_TRUE(cluster_->coordinator().IsDone(check));
  EXPECT_THAT(cluster_->coordinator().Status()->drained(), ElementsAre(1));
}

TEST_F(KeptPoolsTest, ServerLeavesOnlyAfterTheReleaseOfItsPool) {
  KeepPoolBesideASpareServer();
  proto::ServerRequest request;
  request.set_server_id(1);
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanRemoveServer(request, state);
  }));
  StartAndWait({});
  ExpectKept(1);

  Kill(1);
  FollowTheAdvice();
  ExpectWhole("first");
  EXPECT_THAT(cluster_->store().state()->removed_servers(), ElementsAre(1));
}

TEST_F(KeptPoolsTest, KeptPoolIsNotRefilled) {
  LoseTwoHosts();
  StartAndWait({1});
  Kill(2);
  StartAndWait({});
  EXPECT_THAT(WhyNot(), Not(HasSubstr("has refilled another")));
  StartAndWait({2});
  ExpectKept(1);
}

TEST_F(KeptPoolsTest, ReleaseCoversNoPoolThatReturnsLater) {
  WriteWithoutServer3();
  Recover({3});
  StartAndWait({1});
  FollowTheAdvice();
  StartAndWait({});
  const uint64_t revision = cluster_->store().state()->plan_revision();
  StartAndWait({2});
  EXPECT_THAT(Stored(0).members(), UnorderedElementsAre(1, 3));
  ExpectKept(2);
  EXPECT_GT(cluster_->store().state()->plan_revision(), revision);
}

TEST_F(KeptPoolsTest, StatusNamesThePoolWhileItsServerIsStopped) {
  LoseTwoHosts();
  StartAndWait({1});
  KillAll();
  StartAndWait({2, 3});
  FollowTheAdvice();
  StartAndWait({1});
  ExpectWhole("first");
}

// The log of the shard has grown past that of server 1, which therefore ends
// below the start of the second loss.
TEST_F(KeptPoolsTest, LaterLossProvesNothing) {
  LoseTwoHosts();
  Write(5);
  Run(2 * kSecond);
  Recover({3});
  StartAndWait({1, 2});
  ExpectKept(1);
}

TEST_F(KeptPoolsTest, LogThatEndsBelowALossRejoins) {
  WriteWithoutServer3();
  Recover({1});
  ASSERT_GT(LossMark(), 0U);
  StartAndWait({3});
  EXPECT_TRUE(control::Contains(Stored(0).members(), 3)) << Warnings();
}

TEST_F(KeptPoolsTest, ServerThatMissedARecoveryWithoutALossRejoins) {
  Begin();
  Recover({2, 3});
  StartAndWait({1});
  ExpectWhole("first");
}

TEST_F(KeptPoolsTest, AbsenceNeedsACommandOnlyIfTheLineageHasForgottenIt) {
  Begin();
  Kill(1);
  RestartAll({2, 3}, logstore::kMaxLineageEntries - 1);
  StartAndWait({1});
  ExpectWhole("first");

  Kill(1);
  RestartAll({2, 3}, logstore::kMaxLineageEntries);
  StartAndWait({1});
  ExpectKept(1);
  EXPECT_EQ(LossMark(), 0U);
  FollowTheAdvice();
  ExpectWhole("first");
}

TEST_F(KeptPoolsTest, ShardIsNotEmptiedUnasked) {
  LoseTwoHosts();
  StartAndWait({1});
  KillAll();
  for (const uint32_t id : {2, 3}) ServerOf(id).LosePool();
  StartAndWait({2, 3});
  EXPECT_FALSE(Admin("declare-lost 0"));
  EXPECT_THAT(AdviceIn(Warnings()),
              Not(testing::Contains(HasSubstr("choose-branch"))));
  ASSERT_TRUE(Admin("declare-lost 0 --discard-remains"));
  StartAndWait({1});
  ExpectWhole("absent");
}

}  // namespace
}  // namespace whale::sim::kept_pools_test
