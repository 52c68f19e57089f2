// The status of the cluster, for operators.

#include "control/core/status/cluster_status.h"

#include "absl/strings/str_cat.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::cluster_status_test {
namespace {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAre;

TEST(Status, WarnsBeforeLiveDataFillsAPool) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  cluster.server(2).shard(1).set_fullness(799);
  cluster.Say(2);
  cluster.Settle();
  EXPECT_THAT(cluster.core().Status(cluster.now_ns).warnings(), IsEmpty());
  cluster.server(2).shard(1).set_fullness(800);
  cluster.Say(2);
  cluster.Settle();
  EXPECT_THAT(cluster.core().Status(cluster.now_ns).warnings(),
              ElementsAre(HasSubstr("shard 1 fills 80 % of its part of the "
                                    "pool of server 2")));
}

TEST(Status, FullPoolsGetOneWarningThatStopsNoNeededServer) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  for (uint32_t server = 1; server <= 3; ++server) {
    for (uint32_t shard = 0; shard < 3; ++shard)
      cluster.server(server).shard(shard).set_fullness(900 + shard);
    cluster.Say(server);
  }
  cluster.Settle();
  EXPECT_THAT(cluster.Status().warnings(),
              ElementsAre(AllOf(StartsWith("shard 2 fills 90 %"),
                                HasSubstr("also nearly full: shards 0, 1. "),
                                Not(HasSubstr("evict")))));
  cluster.Kill(1);
  cluster.Rounds(20);
  EXPECT_THAT(cluster.Status().warnings(), Each(Not(HasSubstr("restart"))));
}

TEST(Status, DemandsNoFlagForAChangedNumberOfReplicas) {
  proto::StoredState stored;
  stored.set_replicas(5);
  stored.set_shard_count(3);
  proto::ClusterStatus status;
  AddWarnings(Registry(), WithShards(3), &stored, 1, 0, &status);
  EXPECT_EQ(status.warnings_size(), 0);
}

TEST(Status, NamesTheServerThatCleaningWaitsFor) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  const uint64_t segment_bytes = cluster.stored().segment_bytes();
  const uint32_t primary = cluster.stored().shards(1).members(0);
  const uint32_t behind = primary % 3 + 1;
  const auto report = [&](uint64_t limit) {
    for (uint32_t server = 1; server <= 3; ++server) {
      proto::ShardReport& shard = cluster.server(server).shard(1);
      shard.set_announced(20 * segment_bytes);
      shard.set_durable((server == behind ? 10 : 20) * segment_bytes);
      shard.set_limit(limit * segment_bytes);
      shard.set_log_bytes(20 * segment_bytes);
      cluster.Say(server);
    }
    cluster.Settle();
    return cluster.core().Status(cluster.now_ns).warnings();
  };
  EXPECT_THAT(report(11), IsEmpty());
  EXPECT_THAT(
      report(10),
      ElementsAre(HasSubstr(absl::StrCat("server ", behind, " still lacks"))));
}

TEST(Status, ShowsChangesOfSeveralShardsWithOneCauseTogether) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  EXPECT_THAT(cluster.core().Status(cluster.now_ns).changes(), IsEmpty());
  cluster.Kill(3);
  cluster.Settle();
  while (cluster.stored_shard(0).members_size() == 3) cluster.Rounds(1);
  cluster.Rounds(1);
  const proto::ClusterStatus status = cluster.core().Status(cluster.now_ns);
  ASSERT_FALSE(status.changes().empty());
  const proto::RecentChange& first = *status.changes().rbegin();
  EXPECT_THAT(first.shards(), UnorderedElementsAre(0, 1, 2));
  EXPECT_THAT(first.excluded(), ElementsAre(3));
  EXPECT_THAT(first.reason(), HasSubstr("server 3 is unreachable"));
  EXPECT_LT(first.age_us(), 1'000'000u);
}

}  // namespace
}  // namespace whale::control::cluster_status_test
