#include "control/core/plan/evacuation.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "control/core/plan/balance.h"
#include "control/core/plan/plans.h"
#include "control/core/split/split_plan.h"
#include "control/core/state/policy.h"
#include "control/core/status/missing_services.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::evacuation_test {
namespace {

using ::testing::HasSubstr;
using ByServer = std::map<uint32_t, int>;

// Servers 1 to 3 have all four shards, and 4 and 5 have dropped them.
class EvacuationTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.zones = {{1, "a"}, {2, "b"}, {3, "c"}, {4, "d"}, {5, "a"}};
    cluster_.Form();
    cluster_.Rounds(10);
    proto::SetReplicasRequest request;
    request.set_replicas(3);
    request.add_drop(4);
    request.add_drop(5);
    Effects effects;
    ASSERT_EQ(cluster_.core()
                  .SetReplicas(request, cluster_.now_ns, &effects)
                  .status(),
              absl::OkStatus());
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(10);
  }
  std::string Ask(decltype(PlanDrain) planner, uint32_t id) {
    cluster_.Settle();
    proto::ServerRequest request;
    request.set_server_id(id);
    return cluster_.Ask(planner, request).status().ToString();
  }
  std::string AskToBalance() {
    cluster_.Settle();
    Effects effects;
    std::string answer =
        cluster_.core().Balance(cluster_.now_ns, &effects).value();
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(30);
    return answer;
  }
  std::string AskToMove(uint32_t from, uint32_t to) {
    cluster_.Settle();
    proto::MoveShardRequest move;
    move.set_from_server_id(from);
    move.set_to_server_id(to);
    const auto reply = cluster_.Ask(PlanMoveShard, move);
    return reply.value_or(reply.status().ToString());
  }
  void ReplaceAfterASecond() {
    proto::SetPolicyRequest request;
    request.add_fields("replace_after_us");
    request.mutable_policy()->set_replace_after_us(1'000'000);
    ASSERT_TRUE(cluster_.Ask(PlanPolicy, request).ok());
    cluster_.Rounds(5);
  }
  std::string Warnings() const {
    return absl::StrJoin(cluster_.Status().warnings(), "\n");
  }
  ByServer Replicas() const { return Loads(cluster_.stored()); }

  FakeCluster cluster_{{.replicas = 5, .shard_count = 4}};
};

TEST_F(EvacuationTest, MovesNoReplicaOfOtherServers) {
  EXPECT_EQ(Ask(PlanRemoveServer, 4), "OK");
  EXPECT_EQ(Replicas(), (ByServer{{1, 4}, {2, 4}, {3, 4}, {5, 0}}));
}

TEST_F(EvacuationTest, SpreadsItsOwn) {
  EXPECT_EQ(Ask(PlanDrain, 1), "OK");
  EXPECT_EQ(Replicas(), (ByServer{{2, 4}, {3, 4}, {4, 2}, {5, 2}}));
}

TEST_F(EvacuationTest, ShardThatWaitsForAKeptPoolHoldsNoOtherShardBack) {
  cluster_.Settle();
  const auto drain = [](uint32_t id, proto::StoredState* state) {
    state->mutable_shards(1)->add_kept_logs()->set_server_id(5);
    for (const uint32_t server : {4, 5}) {
      state->mutable_shards(2)->add_kept_logs()->set_server_id(server);
    }
    proto::ServerRequest request;
    request.set_server_id(id);
    return PlanDrain(request, state);
  };
  ASSERT_EQ(cluster_.Ask(drain, 1U).status(), absl::OkStatus());
  EXPECT_EQ(Replicas().count(1), 0U);
  EXPECT_THAT(cluster_.stored_shard(1).placed(),
              ::testing::UnorderedElementsAre(2, 3, 4));
}

TEST_F(EvacuationTest, DeadServerGetsNothingOnceTheLeaderKnows) {
  cluster_.Kill(4);
  cluster_.RestartCoordinator();
  EXPECT_THAT(Ask(PlanRemoveServer, 1), HasSubstr("still registering"));
  EXPECT_THAT(Ask(PlanAddServer, 6), HasSubstr("still registering"));
  cluster_.Rounds(10);
  EXPECT_EQ(Ask(PlanRemoveServer, 1), "OK");
  EXPECT_EQ(Replicas(), (ByServer{{2, 4}, {3, 4}, {4, 0}, {5, 4}}));
}

TEST_F(EvacuationTest, NeedsAServerThatRunsOrHasNotStartedYet) {
  cluster_.Kill(4);
  cluster_.Kill(5);
  const std::string refusal = Ask(PlanRemoveServer, 1);
  EXPECT_THAT(refusal, HasSubstr("unreachable servers 4, 5"));
  proto::ForecastRequest dry_run;
  dry_run.set_remove_server(1);
  EXPECT_EQ(
      cluster_.core().Forecast(dry_run, cluster_.now_ns).status().ToString(),
      refusal);
  EXPECT_EQ(Replicas().at(1), 4);
  for (const uint32_t id : {4, 5}) EXPECT_EQ(Ask(PlanRemoveServer, id), "OK");
  EXPECT_EQ(Ask(PlanAddServer, 6), "OK");
  EXPECT_EQ(Ask(PlanRemoveServer, 1), "OK");
  EXPECT_EQ(Replicas(), (ByServer{{2, 4}, {3, 4}, {6, 4}}));
}

TEST_F(EvacuationTest, DeadServerIsNoBetterPlaceOnceTheLeaderKnows) {
  cluster_.Kill(3);
  EXPECT_THAT(AskToMove(3, 5), HasSubstr("the better place is server 4"));
  cluster_.Kill(4);
  cluster_.RestartCoordinator();
  EXPECT_THAT(AskToMove(3, 5), HasSubstr("still registering"));
  cluster_.Rounds(10);
  EXPECT_THAT(
      AskToMove(3, 5),
      HasSubstr("to server 5\nreplicas will share a zone, because server 4"));
}

TEST_F(EvacuationTest, ReplyNamesADeadTarget) {
  EXPECT_EQ(AskToMove(1, 5), "shard 0 moves from server 1 to server 5");
  cluster_.Kill(4);
  EXPECT_THAT(AskToMove(3, 4), HasSubstr("\nserver 4 is unreachable"));
}

TEST_F(EvacuationTest, ReplaceAfterPassesOverADeadZone) {
  ReplaceAfterASecond();
  for (const uint32_t id : {3, 4}) cluster_.Kill(id);
  cluster_.Rounds(40);
  EXPECT_EQ(Replicas(), (ByServer{{1, 4}, {2, 4}, {4, 0}, {5, 4}}));
}

TEST_F(EvacuationTest, StoppedShardIsOfferedASpareOfAnotherZoneFirst) {
  for (const uint32_t id : {2, 3}) cluster_.Kill(id);
  cluster_.Rounds(30);
  EXPECT_THAT(Warnings(), ::testing::ContainsRegex("move-shard 0 [23] 4"));
  cluster_.Kill(4);
  cluster_.Rounds(30);
  EXPECT_THAT(Warnings(), ::testing::ContainsRegex("move-shard 0 [23] 5"));
}

TEST_F(EvacuationTest, NewServerSharesOnlyWithThoseThatRun) {
  cluster_.Kill(4);
  EXPECT_EQ(Ask(PlanAddServer, 6), "OK");
  EXPECT_EQ(Replicas().at(4), 0);
  EXPECT_GE(Replicas().at(6), 2);
  // Its zone, and its small pool, each have the replicas spread again.
  cluster_.zones[6] = "b";
  cluster_.AddServer(6).base.set_pool_segments(8);
  cluster_.Rounds(3);
  EXPECT_EQ(Replicas().at(4), 0);
}

TEST_F(EvacuationTest, BalanceEndsWithoutADeadServer) {
  cluster_.Kill(4);
  EXPECT_THAT(AskToBalance(), HasSubstr("unreachable ones are back: 4"));
  EXPECT_EQ(Replicas(), (ByServer{{1, 2}, {2, 4}, {3, 4}, {4, 0}, {5, 2}}));
  proto::CheckPlanRequest check;
  check.mutable_balance();
  EXPECT_EQ(cluster_.core().CheckPlan(check, cluster_.now_ns).value().state(),
            proto::PLAN_DONE);
}

TEST_F(EvacuationTest, BalanceAndItsAdviceWaitUntilADeadZoneRuns) {
  cluster_.Kill(4);
  EXPECT_EQ(Ask(PlanDrain, 3), "OK");
  cluster_.Rounds(30);
  EXPECT_THAT(Warnings(), HasSubstr("once server 4 runs, `whale admin bal"));
  AskToBalance();
  EXPECT_EQ(Replicas().at(4), 0);
  cluster_.Start(4);
  cluster_.Rounds(3);
  EXPECT_THAT(Warnings(), HasSubstr("together; `whale admin balance`"));
  AskToBalance();
  EXPECT_EQ(Replicas().at(4), 4);
}

TEST_F(EvacuationTest, ForecastOfASplitCountsOnNoDeadServer) {
  EXPECT_GT(Loads(StateAfterSplits(cluster_.stored(), 8, {})).at(4), 0);
  EXPECT_EQ(Loads(StateAfterSplits(cluster_.stored(), 8, {4})).at(4), 0);
  EXPECT_EQ(StateAfterSplits(cluster_.stored(), 8, {3, 4, 5}).shard_count(),
            8u);
}

TEST_F(EvacuationTest, GrowthNeedsServersThatRun) {
  cluster_.Kill(4);
  cluster_.Settle();
  proto::SetReplicasRequest request;
  request.set_replicas(5);
  Effects effects;
  EXPECT_THAT(cluster_.core()
                  .SetReplicas(request, cluster_.now_ns, &effects)
                  .status()
                  .ToString(),
              HasSubstr("server 4 is unreachable, and would get"));
}

TEST_F(EvacuationTest, ServerThatHasMissedARecoveryIsDeadUntilItReturns) {
  cluster_.Kill(4);
  cluster_.PutStoreBack(std::nullopt);
  cluster_.Rounds(20);
  proto::RecoverRequest request;
  request.set_confirm(true);
  request.set_accept_loss(true);
  Effects effects;
  ASSERT_EQ(cluster_.core()
                .Recover(request, cluster_.now_ns, &effects)
                .value()
                .wait_us(),
            0U);
  cluster_.Execute(std::move(effects));
  cluster_.Rounds(10);
  cluster_.RestartCoordinator();
  cluster_.Rounds(10);
  EXPECT_EQ(Ask(PlanDrain, 1), "OK");
  EXPECT_EQ(Replicas(), (ByServer{{2, 4}, {3, 4}, {4, 0}, {5, 4}}));
  cluster_.Start(4);
  cluster_.Rounds(3);
  EXPECT_EQ(Ask(PlanDrain, 2), "OK");
  EXPECT_EQ(Replicas().at(4), 4);
}

TEST_F(EvacuationTest, DeadSpareIsMissedByANewLeaderUnlessItIsDrained) {
  const auto spares = [&] {
    return FindMissingServices(cluster_.Status()).spares;
  };
  for (const uint32_t id : {3, 4, 5}) cluster_.Kill(id);
  EXPECT_EQ(Ask(PlanDrain, 5), "OK");
  EXPECT_THAT(spares(), ::testing::ElementsAre("server 4"));
  cluster_.RestartCoordinator();
  cluster_.Rounds(10);
  EXPECT_THAT(spares(), ::testing::ElementsAre("server 4"));
}

}  // namespace
}  // namespace whale::control::evacuation_test
