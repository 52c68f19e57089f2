// Real servers whose coordinator has the wrong store, or whose pools are lost.

#include <map>
#include <optional>
#include <string>

#include "gmock/gmock.h"
#include "sim/cluster_fixture.h"
#include "sim/old_data.h"

namespace whale::sim::store_test {
namespace {

using ::testing::HasSubstr;

class StoreTest : public ClusterTest {
 protected:
  void FormOneShard(pmem::Survives survives = pmem::Survives::kProcess) {
    ClusterSetup setup;
    setup.shards = 1;
    setup.survives = survives;
    if (survives == pmem::Survives::kPower) {
      setup.network.flush_method = fabric::FlushMethod::kNativeFlush;
    }
    Form(1, setup);
    ASSERT_TRUE(Put("key", "old").ok());
  }
  void AwaitWhole() {
    for (int i = 0; i < 200 && !cluster_->IsWhole(); ++i) Run(kSecond / 20);
    ASSERT_TRUE(cluster_->IsWhole()) << cluster_->coordinator().Warnings();
  }
  void Restart(size_t index, bool without_pool, bool power = false) {
    cluster_->CrashServer(index, power);
    if (without_pool) cluster_->server(index).LosePool();
    cluster_->StartServer(index);
  }
  void ExpectEverywhere(const std::string& key, const std::string& value) {
    for (uint32_t id = 1; id <= 3; ++id) {
      EXPECT_EQ(Get(key, id).value_or("absent"), value) << "server " << id;
    }
  }
};

TEST_F(StoreTest, ServersServeThroughAnEmptyStoreAndItsRecovery) {
  FormOneShard();
  cluster_->coordinator().Crash();
  cluster_->store().PutBack(std::nullopt);
  cluster_->coordinator().Start();
  Run(3 * kSecond);
  EXPECT_EQ(cluster_->Failure(), "");
  EXPECT_THAT(cluster_->server(0).store_warning(), HasSubstr("store is empty"));
  ASSERT_TRUE(Put("key", "new").ok());

  proto::RecoverRequest request;
  request.set_confirm(true);
  ASSERT_TRUE(cluster_->coordinator().Recover(request).value().stored());
  AwaitWhole();
  ExpectEverywhere("key", "new");
  EXPECT_TRUE(Put("key", "newer").ok());
}

TEST_F(StoreTest, RefusalIsFinalOnlyFromTheServersOwnCluster) {
  FormOneShard();
  proto::Directive refusal;
  refusal.set_refused("the store is empty");
  cluster_->server(0).OnDirective(refusal);
  Run(kSecond);
  EXPECT_EQ(cluster_->Failure(), "");
  EXPECT_THAT(cluster_->server(0).store_warning(), HasSubstr("store is empty"));
  cluster_->coordinator().Crash();
  Run(kSecond);
  refusal.set_cluster_uuid(cluster_->store().state()->cluster_uuid());
  cluster_->server(0).OnDirective(refusal);
  Run(kSecond);
  EXPECT_THAT(cluster_->Failure(), HasSubstr("refused by the coordinator"));
}

TEST_F(StoreTest, LostShardServesAgainWithHigherVersions) {
  FormOneShard(pmem::Survives::kPower);
  proto::DeclareLostRequest request;
  request.set_whole_shard(true);
  for (int round = 0; round < 2; ++round) {
    const uint64_t before = Do(OperationType::kPut, "key", "old").version;
    for (size_t i = 0; i < 3; ++i) Restart(i, /*without_pool=*/true);
    Run(kSecond);
    ASSERT_TRUE(cluster_->coordinator().DeclareLost(request));
    AwaitWhole();
    ExpectEverywhere("key", "absent");
    // A log that is still empty survives a loss of power.
    for (size_t i = 0; i < 3; ++i) Restart(i, false, /*power=*/true);
    Run(kSecond);
    AwaitWhole();
    EXPECT_GT(Do(OperationType::kPut, "key", "new").version, before);
    Restart(0, /*without_pool=*/true);  // a learner copies it
    Run(kSecond);
    AwaitWhole();
    ExpectEverywhere("key", "new");
  }
  // The log is cleaned and found again at its new place.
  for (int i = 0; i < 400; ++i) {
    ASSERT_TRUE(Put("large", std::string(20'000, 'v')).ok()) << i;
  }
  for (size_t i = 0; i < 3; ++i) Restart(i, false, /*power=*/true);
  Run(kSecond);
  AwaitWhole();
  ExpectEverywhere("key", "new");
  EXPECT_EQ(cluster_->Failure(), "");
}

// Only the store of an old cluster has the mark.
TEST_F(StoreTest, LossMarkReachesThePoolsWithAnUpgrade) {
  Form(1, {.shards = 1});
  ASSERT_TRUE(Put("key", "old").ok());
  for (size_t i = 0; i < 3; ++i) Restart(i, /*without_pool=*/true);
  Run(kSecond);
  proto::DeclareLostRequest lose;
  lose.set_whole_shard(true);
  ASSERT_TRUE(cluster_->coordinator().DeclareLost(lose));
  AwaitWhole();
  const auto mark = [this] {
    return cluster_->coordinator().map()->shards(0).lost_epoch();
  };
  const uint64_t before = mark();
  ASSERT_GT(before, 0U);

  cluster_->coordinator().Crash();
  for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/false);
  Run(kSecond);
  MakeClusterOld(kLossMarksFrom - 1, cluster_.get());
  for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);
  EXPECT_EQ(cluster_->server(1).pool()->loss_mark(), 0U);
  cluster_->coordinator().Start();
  Run(kSecond);
  AwaitWhole();
  EXPECT_EQ(mark(), before);

  cluster_->coordinator().Crash();
  cluster_->store().PutBack(std::nullopt);
  for (size_t i = 0; i < 3; ++i) Restart(i, /*without_pool=*/i == 0);
  cluster_->coordinator().Start();
  Run(65 * kSecond);  // nobody remembers the lease
  proto::RecoverRequest recover;
  recover.set_confirm(true);
  recover.set_accept_loss(true);
  ASSERT_TRUE(cluster_->coordinator().Recover(recover).value().stored());
  AwaitWhole();
  EXPECT_EQ(mark(), before);
}

TEST_F(StoreTest, DiscardedRemainsDoNotComeBack) {
  FormOneShard();
  cluster_->CrashServer(1, /*power=*/false);
  cluster_->CrashServer(2, /*power=*/false);
  Run(kSecond);
  proto::DeclareLostRequest request;
  request.set_whole_shard(true);
  EXPECT_FALSE(cluster_->coordinator().DeclareLost(request));
  request.set_discard_remains(true);
  ASSERT_TRUE(cluster_->coordinator().DeclareLost(request));
  Run(kSecond);
  cluster_->StartServer(1);
  cluster_->StartServer(2);
  AwaitWhole();
  ExpectEverywhere("key", "absent");
  EXPECT_TRUE(Put("key", "new").ok());
  EXPECT_EQ(cluster_->Failure(), "");
}

TEST_F(StoreTest, UnreachablePrimaryCommitsNothingInAShardThatWasDeclaredLost) {
  FormOneShard();
  const auto members = cluster_->coordinator().map()->shards(0).members();
  const uint32_t cut_off[] = {members[0], members[1], client_->node()};
  for (const uint32_t node : cut_off) {
    cluster_->network().CutLink(node, kCoordinatorNode);
    cluster_->network().CutLink(kCoordinatorNode, node);
  }
  Run(3 * kSecond);
  ASSERT_TRUE(Put("key", "still served").ok());
  proto::DeclareLostRequest request;
  request.set_whole_shard(true);
  request.set_discard_remains(true);
  ASSERT_TRUE(cluster_->coordinator().DeclareLost(request));
  Run(kSecond);
  ASSERT_TRUE(cluster_->coordinator().map()->shards(0).active());
  EXPECT_FALSE(Put("key", "too late").ok());

  for (const uint32_t node : cut_off) {
    cluster_->network().HealLink(node, kCoordinatorNode);
    cluster_->network().HealLink(kCoordinatorNode, node);
  }
  Run(kSecond);
  AwaitWhole();
  client_ = cluster_->AddClient();
  ExpectEverywhere("key", "absent");
  EXPECT_EQ(cluster_->Failure(), "");
}

// The second process runs on a snapshot from an earlier epoch. The coordinator
// names it to the backups only once it has ended the present one.
TEST_F(StoreTest, PrimaryCommitsNothingAfterTheSealIfAnotherProcessHasItsId) {
  FormOneShard();
  std::map<uint32_t, proto::ServerReport> reports;
  cluster_->set_report_filter([&reports](proto::ServerReport* report) {
    reports[report->server_id()] = *report;
  });
  Run(kSecond);
  proto::ServerReport clone = reports.at(1);
  Restart(2, /*without_pool=*/false);
  Run(kSecond);
  AwaitWhole();
  ASSERT_EQ(cluster_->coordinator().map()->shards(0).members(0), 1u);
  ASSERT_TRUE(Put("key", "new").ok());
  for (const uint32_t node : {1u, client_->node()}) {
    cluster_->network().CutLink(node, kCoordinatorNode);
    cluster_->network().CutLink(kCoordinatorNode, node);
  }
  Run(10 * kMillisecond);
  ASSERT_TRUE(Put("key", "still served").ok());

  cluster_->coordinator().OnServerGone(ServerId(1),
                                       Incarnation(clone.incarnation()));
  clone.set_incarnation(clone.incarnation() + 1000);
  clone.mutable_shards(0)->set_phase(proto::SHARD_RECOVERED);
  clone.mutable_shards(0)->clear_has_adopted();
  clone.mutable_shards(0)->clear_adopted_epoch();
  cluster_->coordinator().OnReport(clone);
  Run(100 * kMillisecond);
  for (const uint32_t backup : {2, 3}) {
    ASSERT_EQ(reports.at(backup).shards(0).phase(), proto::SHARD_SEALED);
  }
  EXPECT_FALSE(Put("key", "too late").ok());
  cluster_->set_report_filter(nullptr);
}

}  // namespace
}  // namespace whale::sim::store_test
