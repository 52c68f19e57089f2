// The loss mark across recoveries of the store.

#include <optional>

#include "control/core/state/policy.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::loss_mark_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class LossMark : public ::testing::Test {
 protected:
  LossMark() { cluster_.Form(); }
  void TearDown() override { EXPECT_THAT(cluster_.Violations(), IsEmpty()); }

  // As version 12 has left them.
  void MakePoolsOld() {
    for (uint32_t id = 1; id <= 3; ++id) {
      cluster_.server(id).base.set_pool_version(12);
      cluster_.server(id).base.clear_loss_mark();
    }
  }
  // As clients compute it.
  uint64_t Mark() {
    uint64_t sum = 0;
    for (const auto& shard : cluster_.core().map().shards()) {
      sum += shard.lost_epoch();
    }
    return sum;
  }
  void LoseShard(uint32_t shard) {
    for (uint32_t id = 1; id <= 3; ++id) {
      cluster_.server(id).shard(shard).set_damaged(true);
      cluster_.Restart(id);
    }
    cluster_.Rounds(10);
    proto::DeclareLostRequest request;
    request.set_shard(shard);
    request.set_whole_shard(true);
    request.set_discard_remains(true);
    Effects effects;
    ASSERT_TRUE(
        cluster_.core().DeclareLost(request, cluster_.now_ns, &effects).ok());
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(10);
    ASSERT_TRUE(cluster_.AllActive());
  }
  // Only `servers` come back, and they remember nothing but their pools.
  void RestartWithStore(const std::optional<proto::StoredState>& store,
                        const std::vector<uint32_t>& servers = {1, 2, 3}) {
    for (uint32_t id = 1; id <= 3; ++id) cluster_.Kill(id);
    cluster_.PutStoreBack(store);
    for (const uint32_t id : servers) cluster_.Start(id);
  }
  proto::RecoverReply Recover() {
    cluster_.Rounds(210);  // the longest lease that there can be
    proto::RecoverRequest request;
    request.set_confirm(true);
    request.set_accept_loss(true);
    Effects effects;
    const auto reply =
        cluster_.core().Recover(request, cluster_.now_ns, &effects);
    EXPECT_TRUE(reply.ok() && reply->stored()) << reply.status();
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(10);
    return reply.value_or(proto::RecoverReply());
  }

  FakeCluster cluster_{WithShards(2)};
};

TEST_F(LossMark, SurvivesEachRecoveryAndGrowsWithTheNextLoss) {
  const proto::StoredState before_the_loss = cluster_.stored();
  LoseShard(1);
  const uint64_t mark = Mark();
  ASSERT_GT(mark, 0U);
  RestartWithStore(before_the_loss);
  Recover();
  EXPECT_EQ(Mark(), mark);
  RestartWithStore(std::nullopt);
  Recover();
  EXPECT_EQ(Mark(), mark);
  LoseShard(0);
  EXPECT_GT(Mark(), mark);
}

TEST_F(LossMark, RunningServersOfVersion12RememberIt) {
  LoseShard(1);
  const uint64_t mark = Mark();
  MakePoolsOld();
  cluster_.PutStoreBack(std::nullopt);
  Recover();
  EXPECT_EQ(Mark(), mark);
}

TEST_F(LossMark, PoolsOfVersion12ShowThatThereWasALoss) {
  LoseShard(1);
  const uint64_t mark = Mark();
  MakePoolsOld();
  RestartWithStore(std::nullopt);
  Recover();
  EXPECT_GE(Mark(), mark);
}

TEST_F(LossMark, PoolsOfVersion12WithoutALossKeepZero) {
  MakePoolsOld();
  RestartWithStore(std::nullopt);
  Recover();
  EXPECT_EQ(Mark(), 0U);
}

TEST_F(LossMark, OneReplicaOfThreeAndTheStoreAreNoLoss) {
  cluster_.LosePool(1);
  cluster_.PutStoreBack(std::nullopt);
  EXPECT_THAT(Recover().lossy_shards(), IsEmpty());
  EXPECT_TRUE(cluster_.AllActive());
  EXPECT_EQ(Mark(), 0U);

  RestartWithStore(std::nullopt, {2, 3});
  EXPECT_THAT(Recover().lossy_shards(), IsEmpty());
  cluster_.Start(1);
  cluster_.Rounds(10);
  EXPECT_EQ(Mark(), 0U);
}

TEST_F(LossMark, TwoReplicasOfThreeAndTheStoreMayBeOne) {
  RestartWithStore(std::nullopt, {3});
  EXPECT_THAT(Recover().lossy_shards(), ElementsAre(0, 1));
  EXPECT_GT(Mark(), 0U);
}

TEST_F(LossMark, OneReplicaMayBeALossWhereItCouldContinueAlone) {
  proto::SetPolicyRequest request;
  request.add_shards(1);
  request.mutable_policy()->set_min_replicas(1);
  ASSERT_TRUE(cluster_.Ask(PlanPolicy, request).ok());
  cluster_.Kill(1);
  cluster_.PutStoreBack(std::nullopt);
  EXPECT_THAT(Recover().lossy_shards(), ElementsAre(1));
  EXPECT_GT(Mark(), 0U);
}

TEST_F(LossMark, GrowsWhenAServerReturnsThatHadContinuedAlone) {
  cluster_.Kill(2);
  cluster_.Kill(3);
  cluster_.Rounds(10);
  proto::SetPolicyRequest request;
  request.mutable_policy()->set_min_replicas(1);
  ASSERT_TRUE(cluster_.Ask(PlanPolicy, request).ok());
  cluster_.Rounds(10);
  ASSERT_THAT(cluster_.entry(0).members(), ElementsAre(1));
  cluster_.server(1).Append(0, 4096, kTestSegmentBytes + 4096);
  RestartWithStore(std::nullopt, {2, 3});
  Recover();
  ASSERT_EQ(Mark(), 0U);  // nobody can know
  cluster_.Start(1);
  cluster_.Rounds(10);
  EXPECT_GT(Mark(), 0U);
}

TEST_F(LossMark, TakesTheHigherMarkOfAServerThatReturns) {
  cluster_.server(2).base.set_loss_mark(77);
  cluster_.Rounds(1);
  EXPECT_EQ(Mark(), 77U);
}

}  // namespace
}  // namespace whale::control::loss_mark_test
