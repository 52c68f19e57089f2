// Many servers and many clients: who connects to whom, and who counts as
// silent.

#include <set>

#include "control/core/needed_peers.h"
#include "control/core/plan/plans.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::scale_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

std::set<uint32_t> PeersOf(FakeCluster& cluster, uint32_t server) {
  std::set<uint32_t> peers;
  for (const proto::Peer& peer : cluster.directive(server).peers()) {
    peers.insert(peer.server_id());
  }
  return peers;
}

// The only shard is on servers 1 to 3.
void FormWithSpares(FakeCluster& cluster, uint32_t servers) {
  cluster.Form();
  for (uint32_t id = 4; id <= servers; ++id) {
    proto::ServerRequest request;
    request.set_server_id(id);
    ASSERT_TRUE(cluster.Ask(PlanAddServer, request).ok());
    cluster.AddServer(id);
  }
  cluster.Rounds(10);
  ASSERT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 2, 3));
}

TEST(NeededPeersTest, WorkersNeedThoseWithTheirNumber) {
  FakeCluster cluster(WithShards(0));
  for (const uint32_t host : {1, 2, 3}) cluster.AddHost(host, 4, 4);
  cluster.Rounds(10);
  ASSERT_TRUE(cluster.AllActive());
  EXPECT_THAT(PeersOf(cluster, 101), ElementsAre(201, 301));
  EXPECT_THAT(PeersOf(cluster, 304), ElementsAre(104, 204));
}

TEST(NeededPeersTest, FewServersAreAllConnected) {
  FakeCluster cluster(WithShards(1));
  FormWithSpares(cluster, NeededPeers::kMaxFullMesh);
  EXPECT_THAT(PeersOf(cluster, 8), ElementsAre(1, 2, 3, 4, 5, 6, 7));
}

TEST(NeededPeersTest, SparesTakeNoConnectionsFromClients) {
  FakeCluster cluster(WithShards(1));
  FormWithSpares(cluster, 6);
  cluster.server(1).base.set_max_peers(4);
  cluster.server(2).base.set_max_peers(5);
  cluster.Rounds(2);
  EXPECT_THAT(PeersOf(cluster, 1), ElementsAre(2, 3));
  EXPECT_THAT(PeersOf(cluster, 2), ElementsAre(1, 3, 4, 5, 6));
  EXPECT_THAT(PeersOf(cluster, 6), ElementsAre(2, 3, 4, 5));
  // Replication comes before clients.
  cluster.server(1).base.set_max_peers(1);
  cluster.Rounds(2);
  EXPECT_THAT(PeersOf(cluster, 1), ElementsAre(2, 3));
}

TEST(NeededPeersTest, PeersFollowAMove) {
  FakeCluster cluster(WithShards(1));
  FormWithSpares(cluster, 9);
  EXPECT_THAT(PeersOf(cluster, 1), ElementsAre(2, 3));
  EXPECT_THAT(PeersOf(cluster, 9), IsEmpty());
  cluster.server(3).dials = false;  // so it keeps reporting its connections
  proto::Peer* learner = cluster.server(3).base.add_reached();
  learner->set_server_id(9);
  learner->set_incarnation(cluster.server(9).incarnation());
  proto::MoveShardRequest move;
  move.set_from_server_id(3);
  move.set_to_server_id(9);
  ASSERT_TRUE(cluster.Ask(PlanMoveShard, move).ok());
  cluster.Rounds(30);
  EXPECT_THAT(cluster.stored_shard(0).members(), UnorderedElementsAre(1, 2, 9));
  EXPECT_THAT(PeersOf(cluster, 1), ElementsAre(2, 9));
  EXPECT_THAT(PeersOf(cluster, 3), IsEmpty());
  EXPECT_THAT(cluster.directive(3).unneeded_peers(), ElementsAre(1, 2, 9));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

// It may have values that the members are missing.
TEST(NeededPeersTest, ServerWithAReleasedLogIsNeeded) {
  FakeCluster cluster(WithShards(1));
  FormWithSpares(cluster, 9);
  proto::ServerReport report = cluster.Status().reports(8);
  report.set_sequence(report.sequence() + 1);
  report.mutable_shards(0)->set_phase(proto::SHARD_RELEASED);
  Effects effects;
  cluster.core().OnReport(report, cluster.now_ns, &effects);
  cluster.Execute(std::move(effects));
  EXPECT_THAT(PeersOf(cluster, 1), ElementsAre(2, 3, 9));
  EXPECT_THAT(PeersOf(cluster, 9), ElementsAre(1, 2, 3));
}

TEST(CoordinatorBacklogTest, IsNoSilenceOfAServer) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.core().OnBacklog(6000 * kMs);
  cluster.lost_reports = {3};
  cluster.Rounds(20);  // three leases
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1U);
  // A backlog that lasts only delays the verdict.
  cluster.Rounds(12);
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 2));
}

}  // namespace
}  // namespace whale::control::scale_test
