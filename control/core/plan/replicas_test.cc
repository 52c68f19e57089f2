#include "control/core/plan/replicas.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "control/core/plan/balance.h"
#include "control/core/plan/plans.h"
#include "control/core/state/next_policy.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::replicas_test {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Pair;
using ::testing::UnorderedElementsAre;
using Ids = std::vector<uint32_t>;

class SetReplicasTest : public ::testing::Test {
 protected:
  void Form(const ClusterOptions& options, uint32_t servers) {
    cluster_ = std::make_unique<FakeCluster>(options);
    cluster_->zones = zones_;
    cluster_->Form();
    for (uint32_t id = options.replicas + 1; id <= servers; ++id) {
      Ask(PlanAddServer, id);
      cluster_->AddServer(id);
    }
    cluster_->Rounds(20);
  }
  void TearDown() override {
    EXPECT_THAT(cluster_->Violations(), ::testing::IsEmpty());
  }

  template <typename Planner>
  void Ask(Planner planner, uint32_t id) {
    proto::ServerRequest request;
    request.set_server_id(id);
    ASSERT_EQ(cluster_->Ask(planner, request).status(), absl::OkStatus());
  }
  static proto::SetReplicasRequest RequestFor(uint32_t replicas,
                                              const Ids& drop = {}) {
    proto::SetReplicasRequest request;
    request.set_replicas(replicas);
    request.mutable_drop()->Add(drop.begin(), drop.end());
    return request;
  }
  // Returns the reply with its warnings.
  std::string Set(uint32_t replicas, const Ids& drop = {}) {
    Effects effects;
    const auto reply = cluster_->core().SetReplicas(RequestFor(replicas, drop),
                                                    cluster_->now_ns, &effects);
    EXPECT_EQ(reply.status(), absl::OkStatus());
    std::string text = reply.value_or("") + absl::StrJoin(effects.warnings, "");
    cluster_->Execute(std::move(effects));
    cluster_->Rounds(20);
    return text;
  }
  std::string Refusal(uint32_t replicas, const Ids& drop = {}) {
    CoordinatorCore& core = cluster_->core();
    const std::string before = core.state().wanted().SerializeAsString();
    Effects effects;
    const auto reply = core.SetReplicas(RequestFor(replicas, drop),
                                        cluster_->now_ns, &effects);
    EXPECT_TRUE(core.state().wanted().SerializeAsString() == before);
    return reply.status().ToString();
  }
  // With a state that differs from the cluster's.
  std::string RefusalWith(const proto::StoredState& state, uint32_t replicas) {
    absl::Status status;
    cluster_->core().VisitShards(cluster_->now_ns, [&](const ShardView& view) {
      const ClusterView& real = view.cluster;
      proto::StoredState plan = state;
      status = PlanReplicas(RequestFor(replicas),
                            {real.options, real.registry, real.leases,
                             real.suspicions, state, state, real.silence_ns,
                             real.now_ns, real.store_trouble},
                            &plan)
                   .status();
    });
    return status.ToString();
  }
  proto::PlanState Progress(uint32_t replicas) {
    proto::CheckPlanRequest check;
    *check.mutable_set_replicas() = RequestFor(replicas);
    return cluster_->core().CheckPlan(check, cluster_->now_ns).value().state();
  }
  const proto::StoredShard& Shard() { return cluster_->stored_shard(0); }
  uint32_t NumberAt(uint32_t id) {
    return cluster_->server(id).base.pool_replicas();
  }

  std::map<uint32_t, std::string> zones_;
  std::unique_ptr<FakeCluster> cluster_;
};

TEST_F(SetReplicasTest, NobodyLeavesInAChangeThatExcludesACutOffMember) {
  Form({.replicas = 3, .shard_count = 1}, 3);
  // This holds planned changes back, but no exclusion.
  cluster_->core().OnStoreProbed("the store is slow");
  Set(2, {3});
  ASSERT_THAT(Shard().members(), UnorderedElementsAre(1, 2, 3));
  proto::LinkFault* fault = cluster_->server(1).base.add_link_faults();
  fault->set_server_id(3);
  fault->set_incarnation(cluster_->server(3).incarnation());
  fault->set_failed(true);
  // The invariants fail if server 3 both leaves and is excluded.
  cluster_->Rounds(5);
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(1, 2));
}

TEST_F(SetReplicasTest, GrowthRaisesDefaultsAsServersJoin) {
  Form({.replicas = 1, .shard_count = 3}, 1);
  Ask(PlanAddServer, 2);
  Ask(PlanAddServer, 3);
  EXPECT_THAT(Set(3), AllOf(HasSubstr("mirrors rises from 0 to 1"),
                            HasSubstr("min_replicas rises from 1 to 2"),
                            HasSubstr("1 of its 3 servers down")));
  EXPECT_EQ(Progress(3), proto::PLAN_UNDER_WAY);
  EXPECT_TRUE(cluster_->AllActive());
  EXPECT_EQ(Shard().policy().min_replicas(), 1U);
  cluster_->AddServer(2);
  cluster_->AddServer(3);
  cluster_->Rounds(20);
  EXPECT_EQ(Progress(3), proto::PLAN_DONE);
  EXPECT_EQ(Shard().policy().min_replicas(), 2U);
  EXPECT_EQ(cluster_->stored().policy().mirrors(), 1U);
  EXPECT_THAT(Set(3), HasSubstr("planned already"));
}

TEST_F(SetReplicasTest, KeepsChosenValuesZonesAndEvenLoads) {
  zones_ = {{1, "a"}, {2, "b"}, {3, "c"}, {4, "a"}, {5, "b"}, {6, "c"}};
  Form({.replicas = 2, .shard_count = 6, .mirrors = 0, .min_replicas = 2}, 6);
  EXPECT_THAT(Set(3), AllOf(Not(HasSubstr("rises")), Not(HasSubstr("zone")),
                            HasSubstr("large values have 1 copy")));
  EXPECT_THAT(Loads(cluster_->stored()), Each(Pair(::testing::_, 3)));
  EXPECT_THAT(Set(6), HasSubstr("share a zone"));
  EXPECT_EQ(Progress(3), proto::PLAN_FAILED);
  EXPECT_THAT(Set(3),
              AllOf(HasSubstr("falls from 6 to 3"), Not(HasSubstr("zone"))));
  EXPECT_THAT(Loads(cluster_->stored()), Each(Pair(::testing::_, 3)));
  EXPECT_THAT(Set(2), HasSubstr("stops whenever one of its servers is down"));
  EXPECT_EQ(Progress(2), proto::PLAN_DONE);
  EXPECT_EQ(Shard().policy().min_replicas(), 2U);
}

TEST_F(SetReplicasTest, UnreachableDroppedCopyKeepsTheNumberHigh) {
  Form({.replicas = 5, .shard_count = 1}, 5);
  cluster_->Kill(4);
  cluster_->Rounds(20);
  EXPECT_THAT(Refusal(4, {1}), HasSubstr("server 4 would keep shard 0"));
  Set(3, {1});
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(2, 3, 5));
  EXPECT_EQ(Progress(3), proto::PLAN_DONE);
  EXPECT_EQ(NumberAt(2), 5U);
  Ask(PlanDrain, 4);
  EXPECT_THAT(Refusal(4), HasSubstr("server 4 is unreachable"));
  Ask(PlanRemoveServer, 4);
  cluster_->Rounds(3);
  EXPECT_EQ(NumberAt(1), 3U);
  EXPECT_EQ(NumberAt(2), 3U);
  Set(4);
}

TEST_F(SetReplicasTest, RefusesBadRequests) {
  Form(WithShards(1), 4);
  EXPECT_THAT(Refusal(0), HasSubstr("from 1 to 16"));
  EXPECT_THAT(Refusal(17), HasSubstr("from 1 to 16"));
  EXPECT_THAT(Refusal(5), HasSubstr("can use only 4"));
  EXPECT_THAT(Refusal(4, {1}), HasSubstr("for a lower number"));
  EXPECT_THAT(Refusal(2, {9}), HasSubstr("NOT_FOUND"));
  EXPECT_THAT(Refusal(1), HasSubstr("set-policy --min-replicas 1 --mirrors 0"));
  cluster_->server(4).base.clear_pool_replicas();
  cluster_->server(4).deaf = true;
  cluster_->Rounds(1);
  EXPECT_THAT(Refusal(4), HasSubstr("UNAVAILABLE: server 4"));
}

TEST_F(SetReplicasTest, RefusesInSomeStatesUnlessNothingChanges) {
  Form(WithShards(1), 3);
  proto::StoredState state = cluster_->stored();
  ASSERT_EQ(RefusalWith(state, 2), "OK");
  const auto expect = [&](const char* cause) {
    EXPECT_THAT(RefusalWith(state, 2), HasSubstr(cause));
    EXPECT_EQ(RefusalWith(state, 3), "OK");
    state = cluster_->stored();
  };
  state.mutable_split();
  expect("a split");
  state.mutable_shards(0)->mutable_fork();
  expect("two branches");
  state.mutable_shards(0)->set_is_unconfirmed(true);
  expect("was restored");
  *state.mutable_shards(0)->mutable_fixed_chain() = Shard().members();
  expect("set-chain 0 auto");
  state.mutable_shards(0)->set_lacks_values(true);
  expect("missing values");
  state.mutable_policy()->set_mirrors(2);
  expect("--mirrors 1");
  state.mutable_shards(0)->mutable_next_policy()->set_min_replicas(3);
  expect("--min-replicas 1");
  for (uint32_t id = 4; id <= 17; ++id)
    state.mutable_shards(0)->add_members(id);
  expect("the max is 16");
}

TEST_F(SetReplicasTest, RefusesDataThatDoesNotFit) {
  Form({.replicas = 1, .shard_count = 2}, 2);
  const auto fill = [&](uint64_t segments) {
    for (const proto::StoredShard& shard : cluster_->stored().shards()) {
      FakeServer& server = cluster_->server(shard.members(0));
      server.base.set_pool_segments(100);
      server.shard(shard.shard()).set_live_bytes(segments * kTestSegmentBytes);
    }
    cluster_->Rounds(1);
  };
  fill(60);
  EXPECT_THAT(Refusal(2), HasSubstr("2 replicas do not fit"));
  fill(45);  // less than the slots hold, but too much for puts
  EXPECT_THAT(Refusal(2), HasSubstr("2 replicas do not fit"));
  fill(30);
  Set(2);
}

TEST_F(SetReplicasTest, GrowthAdmitsNoReplicaThatWouldRefusePuts) {
  Form({.replicas = 1, .shard_count = 1}, 1);
  for (const uint32_t id : {2, 3}) Ask(PlanAddServer, id);
  Set(3);
  cluster_->server(1).shard(0).set_live_bytes(92 * kTestSegmentBytes);
  FakeServer& second = cluster_->AddServer(2);
  second.base.set_pool_segments(100);
  second.shard(0).set_capacity_bytes(96 * kTestSegmentBytes);
  FakeServer& third = cluster_->AddServer(3);
  third.shard(0).set_fullness(920);
  cluster_->Say(1);
  cluster_->Rounds(20);
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(1));
  EXPECT_EQ(Progress(3), proto::PLAN_FAILED);
  cluster_->server(1).shard(0).set_live_bytes(80 * kTestSegmentBytes);
  third.shard(0).set_fullness(919);
  cluster_->Rounds(20);
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(1, 2, 3));
}

TEST_F(SetReplicasTest, SuccessorOfAFailedMemberIsNoGrowth) {
  Form(WithShards(1), 4);
  cluster_->Kill(3);
  cluster_->Rounds(20);
  cluster_->server(4).shard(0).set_fullness(950);
  Ask(PlanRemoveServer, 3);
  cluster_->Rounds(20);
  EXPECT_THAT(Shard().members(), UnorderedElementsAre(1, 2, 4));
}

}  // namespace
}  // namespace whale::control::replicas_test
