#include "control/core/members/hand_over.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <map>

#include "control/core/testing/fake_cluster.h"

namespace whale::control::hand_over_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

ClusterOptions WithLongLease(uint32_t shards) {
  ClusterOptions options = WithShards(shards);
  options.lease_us = 30'000'000;
  return options;
}

void Stop(FakeCluster& cluster, std::initializer_list<uint32_t> servers) {
  for (const uint32_t id : servers) {
    cluster.server(id).base.set_stopping(true);
    cluster.Say(id);
  }
  cluster.Settle();
  cluster.Advance(100 * kMs);
  cluster.Settle();
}

std::map<uint32_t, int> Primaries(const FakeCluster& cluster) {
  std::map<uint32_t, int> primaries;
  for (const proto::StoredShard& shard : cluster.stored().shards()) {
    ++primaries[shard.members(0)];
  }
  return primaries;
}

TEST(HandOver, ShardsServeWithoutTheServerLongBeforeItsLeaseEnds) {
  FakeCluster cluster(WithLongLease(3));
  cluster.Form();
  EXPECT_EQ(cluster.directive(2).hand_over(), proto::HAND_OVER_OFFERED);
  Stop(cluster, {2});
  EXPECT_TRUE(cluster.AllActive());
  for (int s = 0; s < 3; ++s) {
    EXPECT_THAT(cluster.stored_shard(s).members(), UnorderedElementsAre(1, 3));
    EXPECT_THAT(cluster.stored_shard(s).placed(), SizeIs(3));
    EXPECT_EQ(cluster.directive(2, s).step(), proto::STEP_NONE);
  }
  EXPECT_EQ(cluster.directive(2).hand_over(), proto::HAND_OVER_DONE);
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(HandOver, NewCoordinatorDoesNotWaitForLeasesThatWereGivenBack) {
  FakeCluster cluster(WithLongLease(1));
  cluster.Form();
  cluster.RestartCoordinator();
  for (const uint32_t id : {1, 2, 3}) cluster.Say(id);
  cluster.Settle();
  Stop(cluster, {1});
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  EXPECT_TRUE(cluster.AllActive());
}

TEST(HandOver, NewCoordinatorKeepsTheServerUntilTheOthersHaveReported) {
  FakeCluster cluster(WithLongLease(1));
  cluster.Form();
  cluster.lost_reports = {2, 3};
  cluster.RestartCoordinator();
  Stop(cluster, {1});
  EXPECT_EQ(cluster.directive(1).hand_over(), proto::HAND_OVER_WAIT);
  cluster.lost_reports.clear();
  for (const uint32_t id : {2, 3}) cluster.Say(id);
  cluster.Settle();
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  EXPECT_TRUE(cluster.AllActive());
}

TEST(HandOver, NoShardGoesBelowMinReplicas) {
  FakeCluster cluster(WithLongLease(1));
  cluster.Form();
  Stop(cluster, {1});
  cluster.Kill(1);
  Stop(cluster, {2});
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  EXPECT_EQ(cluster.directive(2).hand_over(), proto::HAND_OVER_DONE);
}

TEST(HandOver, ServersThatStopTogetherChangeNothing) {
  FakeCluster cluster(WithLongLease(2));
  cluster.Form();
  Stop(cluster, {1, 2, 3});
  for (const uint32_t id : {1, 2, 3}) {
    EXPECT_EQ(cluster.directive(id).hand_over(), proto::HAND_OVER_DONE);
  }
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1U);
  EXPECT_EQ(cluster.stored_shard(1).epoch(), 1U);
}

TEST(HandOver, OnlyHolderOfValuesPassesThemOnToMirrorsFirst) {
  ClusterOptions options = WithLongLease(1);
  options.mirrors = 0;
  FakeCluster cluster(options);
  cluster.Form();
  const uint64_t start = cluster.server(1).shard(0).announced();
  for (const uint32_t id : {1, 2, 3}) {
    cluster.server(id).Append(0, 4096, start + 4096);
  }
  cluster.server(1).shard(0).set_durable(start + 4096);
  for (const uint32_t id : {2, 3}) {
    proto::LsnRange* hole = cluster.server(id).shard(0).add_holes();
    hole->set_begin(start);
    hole->set_end(start + 4096);
  }
  cluster.server(1).base.set_stopping(true);
  cluster.Say(1);
  cluster.Settle();
  cluster.Advance(100 * kMs);
  while (cluster.stored_shard(0).epoch() == 1) ASSERT_TRUE(cluster.Step());
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(1, 2, 3));
  EXPECT_EQ(cluster.stored_shard(0).policy().mirrors(), 2U);
  EXPECT_EQ(cluster.directive(1).hand_over(), proto::HAND_OVER_WAIT);
  cluster.Settle();
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(2, 3));
  EXPECT_EQ(cluster.stored_shard(0).policy().mirrors(), 0U);
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 3U) << "the mirrors never served";
  EXPECT_FALSE(cluster.stored_shard(0).lacks_values());
  EXPECT_TRUE(cluster.AllActive());
}

TEST(HandOver, ServerThatFallsSilentIsWaitedFor) {
  FakeCluster cluster(WithLongLease(1));
  cluster.Form();
  cluster.server(1).base.set_stopping(true);
  cluster.Say(1);
  cluster.Settle();
  cluster.lost_reports.insert(1);
  cluster.Advance(100 * kMs);
  cluster.Settle();
  cluster.Kill(1);
  cluster.Settle();
  EXPECT_FALSE(cluster.AllActive());
}

TEST(HandOver, PrimariesReturnTogether) {
  FakeCluster cluster(WithLongLease(12));
  cluster.Form();
  Stop(cluster, {2});
  cluster.Restart(2);
  cluster.Settle();
  // Less than two pauses between rounds.
  for (int i = 0; i < 30; ++i) {
    cluster.Advance(100 * kMs);
    cluster.Settle();
  }
  EXPECT_THAT(
      Primaries(cluster),
      ElementsAre(std::pair(1U, 4), std::pair(2U, 4), std::pair(3U, 4)));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

}  // namespace
}  // namespace whale::control::hand_over_test
