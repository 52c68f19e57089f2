// What a controller needs beside another one: guards, reasons, cancellation and
// maintenance.

#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "control/core/change/chain_order.h"
#include "control/core/plan/cancel.h"
#include "control/core/plan/plans.h"
#include "control/core/state/plan_revision.h"
#include "control/core/state/policy.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "proto/refusal.h"

namespace whale::control::controllers_test {
namespace {

using ::testing::ContainsRegex;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::UnorderedElementsAre;
using Reply = absl::StatusOr<proto::AdminReply>;

proto::ServerRequest Server(uint32_t id, uint64_t if_revision = 0) {
  proto::ServerRequest request;
  request.set_server_id(id);
  request.set_if_revision(if_revision);
  return request;
}

proto::MoveShardRequest MoveOf(uint32_t from, uint32_t to,
                               uint64_t if_epoch = 0) {
  proto::MoveShardRequest request;
  request.set_from_server_id(from);
  request.set_to_server_id(to);
  request.set_if_epoch(if_epoch);
  return request;
}

proto::SetChainRequest Chain(std::initializer_list<uint32_t> servers,
                             uint64_t if_epoch = 0) {
  proto::SetChainRequest request;
  request.mutable_servers()->Add(servers.begin(), servers.end());
  request.set_if_epoch(if_epoch);
  return request;
}

proto::Refusal ReasonOf(const Reply& reply) {
  return proto::RefusalOf(reply.status());
}

class Controllers : public ::testing::Test {
 protected:
  explicit Controllers(uint32_t shards = 1) : cluster_(WithShards(shards)) {
    cluster_.Form();
  }
  ~Controllers() override { EXPECT_THAT(cluster_.Violations(), IsEmpty()); }

  // No message moves, so the request is not even stored.
  template <typename Planner, typename Request>
  Reply Send(const char* call, Planner plan, const Request& request) {
    Effects effects;
    CoordinatorCore& core = cluster_.core();
    Reply reply = core.Guarded(
        GuardOf(call, request),
        [&] {
          return core.Change(
              [&](proto::StoredState* state) { return plan(request, state); },
              cluster_.now_ns, &effects);
        },
        cluster_.now_ns, &effects);
    cluster_.Execute(std::move(effects));
    return reply;
  }
  template <typename Planner, typename Request>
  Reply Ask(const char* call, Planner plan, const Request& request) {
    Reply reply = Send(call, plan, request);
    cluster_.Settle();
    return reply;
  }
  Reply Cancel() {
    return Ask("CancelPlan", PlanCancel, proto::CancelPlanRequest());
  }
  // They do not run, so a move to one of them stays under way.
  void AddAbsentServers() {
    for (const uint32_t id : {4, 5})
      ASSERT_TRUE(cluster_.Ask(PlanAddServer, Server(id)).ok());
    ASSERT_THAT(shard().placed(), UnorderedElementsAre(1, 2, 3));
  }
  // It has had a pool, and does not run.
  void AddStoppedServer(uint32_t id) {
    ASSERT_TRUE(cluster_.Ask(PlanAddServer, Server(id)).ok());
    cluster_.AddServer(id);
    cluster_.Rounds(5);
    cluster_.Kill(id);
    cluster_.Rounds(20);
  }
  Reply Replace(uint32_t id, uint32_t by) {
    proto::ReplaceServerRequest request;
    request.set_server_id(id);
    request.set_by_server_id(by);
    return Ask("ReplaceServer", PlanReplaceServer, request);
  }
  // The servers with their plans, and the places of all replicas.
  std::string PlanText() const {
    std::string text;
    for (const proto::StoredServer& server : cluster_.stored().servers())
      absl::StrAppend(&text, server.ShortDebugString(), "\n");
    for (const proto::StoredShard& one : cluster_.stored().shards())
      absl::StrAppend(&text, absl::StrJoin(one.placed(), ","), "\n");
    return text;
  }
  proto::PlanProgress Progress(const proto::CheckPlanRequest& request) {
    return cluster_.core().CheckPlan(request, cluster_.now_ns).value();
  }
  uint64_t revision() const { return cluster_.Status().plan_revision(); }
  const proto::StoredShard& shard() const { return cluster_.stored_shard(0); }

  FakeCluster cluster_;
};

TEST_F(Controllers, OneRequestWinsARevisionAndItsRetrySucceeds) {
  AddAbsentServers();
  const uint64_t seen = revision();
  const Reply won = Send("Drain", PlanDrain, Server(3, seen));
  ASSERT_TRUE(won.ok()) << won.status();
  EXPECT_EQ(ReasonOf(Send("Drain", PlanDrain, Server(2, seen))),
            proto::REFUSAL_PLAN_CHANGED);
  cluster_.Settle();
  EXPECT_EQ(revision(), won->plan_revision());

  cluster_.RestartCoordinator();
  cluster_.Rounds(20);
  EXPECT_EQ(ReasonOf(Ask("AddServer", PlanAddServer, Server(3, seen))),
            proto::REFUSAL_PLAN_CHANGED);
  ASSERT_TRUE(Cancel().ok());
  const Reply retried = Ask("Drain", PlanDrain, Server(3, seen));
  ASSERT_TRUE(retried.ok()) << retried.status();
  EXPECT_EQ(retried->plan_revision(), won->plan_revision());
  EXPECT_THAT(shard().placed(), UnorderedElementsAre(1, 2, 3));
}

TEST_F(Controllers, ChangeIsNeverStoredWithoutItsRequest) {
  AddAbsentServers();
  const uint64_t seen = revision();
  ASSERT_TRUE(Send("Drain", PlanDrain, Server(3, seen)).ok());
  while (PlanRevisionOf(cluster_.stored()) == seen)
    ASSERT_TRUE(cluster_.Step());
  EXPECT_EQ(cluster_.stored().accepted_size(), 1);
}

TEST_F(Controllers, OnlyAGuardRaisesTheRevisionWithoutAChange) {
  const uint64_t seen = revision();
  ASSERT_TRUE(Ask("AddServer", PlanAddServer, Server(3)).ok());
  EXPECT_EQ(revision(), seen);
  ASSERT_TRUE(Ask("AddServer", PlanAddServer, Server(3, seen)).ok());
  EXPECT_GT(revision(), seen);
}

TEST_F(Controllers, RestoredStoreRepeatsNoRevision) {
  const proto::StoredState copy = cluster_.stored();
  const uint64_t lost =
      Ask("AddServer", PlanAddServer, Server(4)).value().plan_revision();
  cluster_.PutStoreBack(copy, /*later_s=*/86'400);
  cluster_.Rounds(20);
  EXPECT_GT(Ask("AddServer", PlanAddServer, Server(5)).value().plan_revision(),
            lost);
}

TEST_F(Controllers, OneMoveWinsAnEpoch) {
  AddAbsentServers();
  const uint64_t epoch = shard().epoch();
  ASSERT_TRUE(Ask("MoveShard", PlanMoveShard, MoveOf(3, 4, epoch)).ok());
  EXPECT_EQ(ReasonOf(Ask("MoveShard", PlanMoveShard, MoveOf(2, 5, epoch))),
            proto::REFUSAL_PLAN_UNDER_WAY);
  cluster_.AddServer(4);
  cluster_.Rounds(20);
  ASSERT_THAT(shard().members(), UnorderedElementsAre(1, 2, 4));
  EXPECT_TRUE(Ask("MoveShard", PlanMoveShard, MoveOf(3, 4, epoch)).ok());
  EXPECT_EQ(ReasonOf(Ask("MoveShard", PlanMoveShard, MoveOf(2, 5, epoch))),
            proto::REFUSAL_EPOCH_CHANGED);
}

TEST_F(Controllers, EpochIsRefusedWhileAnUnguardedMoveIsUnderWay) {
  AddAbsentServers();
  ASSERT_TRUE(Ask("MoveShard", PlanMoveShard, MoveOf(3, 4)).ok());
  EXPECT_EQ(
      ReasonOf(Ask("MoveShard", PlanMoveShard, MoveOf(2, 5, shard().epoch()))),
      proto::REFUSAL_PLAN_UNDER_WAY);
}

TEST_F(Controllers, RequestThatNeedsNoChangeUsesItsEpochUp) {
  ASSERT_THAT(shard().members(), ElementsAre(1, 2, 3));
  const uint64_t epoch = shard().epoch();
  ASSERT_TRUE(Send("SetChain", PlanChain, Chain({1, 2, 3}, epoch)).ok());
  EXPECT_FALSE(Send("SetChain", PlanChain, Chain({3, 2, 1}, epoch)).ok());
  cluster_.Rounds(20);
  EXPECT_FALSE(Ask("SetChain", PlanChain, Chain({3, 2, 1}, epoch)).ok());
  EXPECT_TRUE(Ask("SetChain", PlanChain, Chain({1, 2, 3}, epoch)).ok());
  EXPECT_TRUE(
      Ask("SetChain", PlanChain, Chain({3, 2, 1}, shard().epoch())).ok());
}

TEST_F(Controllers, CancelRestoresPlacesChainAndService) {
  ASSERT_TRUE(Ask("SetChain", PlanChain, Chain({1, 3, 2})).ok());
  cluster_.Rounds(20);
  EXPECT_EQ(ReasonOf(Cancel()), proto::REFUSAL_NOTHING_TO_CANCEL);
  AddAbsentServers();
  const Reply drain = Ask("Drain", PlanDrain, Server(3));
  ASSERT_TRUE(drain.ok()) << drain.status();
  EXPECT_THAT(drain->changed_chains(), ElementsAre(0));
  EXPECT_THAT(drain->message(),
              HasSubstr("fixed chain of shard 0 changes from 1,3,2 to 1,4,2"));
  ASSERT_TRUE(Ask("MoveShard", PlanMoveShard, MoveOf(2, 5)).ok());

  ASSERT_TRUE(Cancel().ok());
  EXPECT_THAT(shard().placed(), UnorderedElementsAre(1, 2, 3));
  EXPECT_THAT(shard().fixed_chain(), ElementsAre(1, 3, 2));
  EXPECT_THAT(cluster_.Status().draining(), IsEmpty());
  EXPECT_THAT(cluster_.Status().moves(), IsEmpty());
  proto::CheckPlanRequest check;
  *check.mutable_drain() = Server(3);
  EXPECT_EQ(Progress(check).failure(), proto::REFUSAL_NOT_PLANNED);
  EXPECT_EQ(ReasonOf(Cancel()), proto::REFUSAL_NOTHING_TO_CANCEL);
}

TEST_F(Controllers, CancelForgetsAMistypedReplacement) {
  const std::string before = PlanText();
  ASSERT_TRUE(Replace(2, 5).ok());
  EXPECT_THAT(Cancel().value().message(),
              HasSubstr("server 5 has never started, and leaves the cluster"));
  EXPECT_EQ(PlanText(), before);
  EXPECT_THAT(cluster_.Status().warnings(), Each(Not(HasSubstr("server 5"))));
  EXPECT_EQ(ReasonOf(Ask("RemoveServer", PlanRemoveServer, Server(1))),
            proto::REFUSAL_TOO_FEW_SERVERS);
  EXPECT_EQ(ReasonOf(Cancel()), proto::REFUSAL_NOTHING_TO_CANCEL);

  // The id can still be used on purpose.
  ASSERT_TRUE(Replace(3, 5).ok());
  cluster_.AddServer(5);
  cluster_.Rounds(40);
  EXPECT_THAT(shard().members(), UnorderedElementsAre(1, 2, 5));
}

// After the second failure, the shard does not serve.
TEST_F(Controllers, CancelForgetsAMistypedReplacementOfADeadServer) {
  const std::string before = PlanText();
  for (const uint32_t dead : {2, 3}) {
    cluster_.Kill(dead);
    cluster_.Rounds(100);
    ASSERT_TRUE(Replace(2, 5).ok());
    ASSERT_TRUE(Cancel().ok());
    EXPECT_EQ(PlanText(), before);
  }
  for (const uint32_t dead : {2, 3}) cluster_.Start(dead);
  cluster_.Rounds(100);
  EXPECT_THAT(shard().members(), UnorderedElementsAre(1, 2, 3));
}

TEST_F(Controllers, CancelForgetsOnlyAddedServersThatHaveNeverStarted) {
  AddStoppedServer(6);
  const std::string before = PlanText();
  AddAbsentServers();
  ASSERT_TRUE(Cancel().ok());
  EXPECT_EQ(PlanText(), before);

  AddAbsentServers();
  ASSERT_TRUE(Ask("Drain", PlanDrain, Server(3)).ok());
  ASSERT_TRUE(Cancel().ok());
  EXPECT_EQ(PlanText(), before);
}

// The shard is getting a second replica at one of the workers of host 2.
TEST(CancelTest, RemovesAllWorkersOfAHostOrNone) {
  proto::StoredState state;
  state.set_workers(2);
  for (const uint32_t id : {101, 102, 201, 202, 301, 302}) {
    proto::StoredServer* const server = state.add_servers();
    server->set_server_id(id);
    if (id < 200) server->set_pool_uuid("pool");
  }
  proto::StoredShard* const shard = state.add_shards();
  shard->add_members(101);
  for (const uint32_t id : {101, 201}) shard->add_placed(id);
  ASSERT_TRUE(PlanCancel({}, &state).ok());
  for (const proto::StoredServer& server : state.servers()) {
    EXPECT_EQ(server.plan() == proto::SERVER_REMOVING, server.server_id() > 300)
        << server.server_id();
  }
}

TEST_F(Controllers, RepairContinuesBesideAMistypedReplacement) {
  AddStoppedServer(4);
  cluster_.Kill(3);
  cluster_.Rounds(100);
  ASSERT_TRUE(Replace(3, 4).ok());
  const std::string before = PlanText();
  ASSERT_TRUE(Replace(2, 5).ok());
  EXPECT_THAT(Cancel().value().message(), HasSubstr("shard 0 keeps moving"));
  EXPECT_EQ(PlanText(), before);
}

TEST_F(Controllers, EndOfMaintenanceSaysThatTheServerWasDrained) {
  AddStoppedServer(4);
  const auto end = [this] {
    return Ask("EndMaintenance", PlanEndMaintenance, Server(4))
        .value()
        .message();
  };
  EXPECT_EQ(end(), "server 4 may lead shards");
  ASSERT_TRUE(Ask("StartMaintenance", PlanStartMaintenance, Server(4)).ok());
  ASSERT_TRUE(Ask("Drain", PlanDrain, Server(4)).ok());
  EXPECT_THAT(end(), ContainsRegex("was drained.*whale admin add-server 4"));
  EXPECT_THAT(cluster_.Status().in_maintenance(), IsEmpty());
}

TEST_F(Controllers, MoveThatRepairsAShardIsNotCanceled) {
  AddStoppedServer(4);
  ASSERT_TRUE(Ask("MoveShard", PlanMoveShard, MoveOf(3, 4)).ok());
  cluster_.Kill(3);
  cluster_.Rounds(100);
  ASSERT_THAT(shard().members(), UnorderedElementsAre(1, 2));
  EXPECT_EQ(ReasonOf(Cancel()), proto::REFUSAL_CANNOT_CANCEL);
  EXPECT_THAT(shard().placed(), UnorderedElementsAre(1, 2, 4));
}

TEST_F(Controllers, RefusalsDifferInTheirReasons) {
  EXPECT_EQ(ReasonOf(Ask("Drain", PlanDrain, Server(3))),
            proto::REFUSAL_TOO_FEW_SERVERS);
  EXPECT_EQ(ReasonOf(Ask("Drain", PlanDrain, Server(9))),
            proto::REFUSAL_NOT_FOUND);
  AddAbsentServers();
  ASSERT_TRUE(Ask("Drain", PlanDrain, Server(4)).ok());
  EXPECT_EQ(ReasonOf(Ask("MoveShard", PlanMoveShard, MoveOf(3, 4))),
            proto::REFUSAL_NOT_IN_SERVICE);
  EXPECT_EQ(ReasonOf(Ask("MoveShard", PlanMoveShard, MoveOf(3, 2))),
            proto::REFUSAL_WRONG_PLACEMENT);
}

TEST_F(Controllers, MoveFromBeforeTheUpgradeIsNotDenied) {
  AddStoppedServer(4);
  ASSERT_TRUE(Ask("MoveShard", PlanMoveShard, MoveOf(3, 4)).ok());
  proto::StoredState state = cluster_.stored();
  state.mutable_shards(0)->clear_placed_before();
  EXPECT_EQ(proto::RefusalOf(PlanCancel({}, &state).status()),
            proto::REFUSAL_CANNOT_CANCEL);
}

class Maintenance : public Controllers {
 protected:
  Maintenance() : Controllers(3) {}

  Reply Start(uint32_t id) {
    return Ask("StartMaintenance", PlanStartMaintenance, Server(id));
  }
  int LedBy(uint32_t id) const {
    int count = 0;
    for (const auto& it : cluster_.stored().shards())
      count += it.members(0) == id ? 1 : 0;
    return count;
  }
};

TEST_F(Maintenance, MovesPrimariesAndGivesAFixedChainBack) {
  ASSERT_TRUE(Ask("SetChain", PlanChain, Chain({1, 3, 2})).ok());
  cluster_.Rounds(20);
  proto::CheckPlanRequest check;
  *check.mutable_start_maintenance() = Server(1);
  ASSERT_TRUE(Start(1).ok());
  cluster_.Rounds(100);
  EXPECT_EQ(Progress(check).state(), proto::PLAN_DONE);
  EXPECT_EQ(LedBy(1), 0);
  EXPECT_THAT(shard().members(), ElementsAre(3, 1, 2));
  EXPECT_THAT(cluster_.Status().in_maintenance(), ElementsAre(1));

  ASSERT_TRUE(Ask("EndMaintenance", PlanEndMaintenance, Server(1)).ok());
  cluster_.Rounds(100);
  EXPECT_EQ(Progress(check).state(), proto::PLAN_FAILED);
  EXPECT_THAT(shard().members(), ElementsAre(1, 3, 2));
}

TEST_F(Maintenance, FailoverPassesTheServerOver) {
  ASSERT_THAT(shard().members(), ElementsAre(1, 2, 3));
  ASSERT_TRUE(Start(2).ok());
  cluster_.Rounds(100);
  ASSERT_THAT(shard().members(), ElementsAre(1, 2, 3));
  cluster_.Kill(1);
  for (int round = 0; round < 100 && shard().members(0) == 1; ++round) {
    cluster_.Advance(100 * kMs);
    for (const uint32_t id : {2, 3}) cluster_.Say(id);
    while (cluster_.Step()) ASSERT_EQ(LedBy(2), 0);
  }
  EXPECT_EQ(shard().members(0), 3);
}

TEST_F(Maintenance, LeavesAServerThatCanLead) {
  ASSERT_TRUE(Start(1).ok());
  ASSERT_TRUE(Start(2).ok());
  EXPECT_EQ(ReasonOf(Start(3)), proto::REFUSAL_TOO_FEW_SERVERS);
  cluster_.Rounds(100);
  EXPECT_EQ(LedBy(3), 3);
}

}  // namespace
}  // namespace whale::control::controllers_test
