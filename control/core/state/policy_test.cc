// Policies: which ones are refused, and how shards come to have a new one.
#include "control/core/state/policy.h"

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::policy_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

// The message for options that differ from the defaults by `change`.
template <typename Change>
std::string Told(Change change) {
  ClusterOptions options;
  change(options);
  return std::string(CheckOptions(options).message());
}

std::string Pending(FakeCluster& cluster,
                    const proto::SetPolicyRequest& request) {
  proto::CheckPlanRequest check;
  *check.mutable_policy() = request;
  return cluster.core().CheckPlan(check, cluster.now_ns).value().reason();
}

TEST(CheckOptions, EachBoundIsNamed) {
  EXPECT_EQ(Told([](auto&) {}), "");
  EXPECT_THAT(Told([](auto& o) { o.replicas = 0; }),
              HasSubstr("replicas is 0"));
  EXPECT_THAT(Told([](auto& o) { o.replicas = kMaxReplicas + 1; }),
              HasSubstr("from 1 to 16"));
  EXPECT_THAT(Told([](auto& o) { o.shard_count = kMaxShards + 1; }),
              HasSubstr("from 1 to 4096"));
  EXPECT_THAT(Told([](auto& o) { o.segment_bytes = kMinSegmentBytes - 1; }),
              HasSubstr("too small; at least 8388608"));
  EXPECT_THAT(Told([](auto& o) { o.primaries_on = 4; }),
              HasSubstr("server 4, but the servers are 1 to 3"));
  EXPECT_THAT(Told([](auto& o) { o.lease_us = kMinLeaseUs - 1; }),
              HasSubstr("lease is 99999 us"));
  EXPECT_THAT(Told([](auto& o) { o.lease_us = kMaxLeaseUs + 1; }),
              HasSubstr("(60 s)"));
  EXPECT_THAT(Told([](auto& o) { o.session_lease_us = 0; }),
              HasSubstr("session lease is 0 us"));
  EXPECT_THAT(Told([](auto& o) { o.window_bytes = kMinWindowBytes - 1; }),
              HasSubstr("at least 65536"));
  EXPECT_THAT(Told([](auto& o) { o.min_replicas = 4; }),
              HasSubstr("min_replicas is 4; it must be from 1 to 3"));
}

TEST(CheckPolicy, MoreMirrorsThanBackupsAreRefused) {
  proto::Policy policy = PolicyOf(ClusterOptions(), "shm");
  policy.set_mirrors(3);
  EXPECT_THAT(std::string(CheckPolicy(policy, 3).message()),
              HasSubstr("with 3 replicas it must be less than 3"));
}

TEST(Policy, RequestWithFieldsLeavesTheOthersOfEachShard) {
  FakeCluster cluster(WithShards(2));
  cluster.Form();
  proto::StoredState state = cluster.stored();
  state.mutable_shards(0)->mutable_policy()->set_evicts(true);
  // Asked for, and not in force yet.
  *state.mutable_shards(1)->mutable_next_policy() = state.policy();
  state.mutable_shards(1)->mutable_next_policy()->set_mirrors(2);
  proto::SetPolicyRequest request;
  request.add_fields("by_value_max_bytes");  // to 0
  ASSERT_TRUE(PlanPolicy(request, &state).ok());
  for (const proto::StoredShard& shard : state.shards()) {
    EXPECT_EQ(shard.next_policy().by_value_max_bytes(), 0u);
    EXPECT_EQ(shard.next_policy().evicts(), shard.shard() == 0);
    EXPECT_EQ(shard.next_policy().mirrors(), shard.shard() + 1);
  }
  EXPECT_FALSE(state.policy().evicts());
  EXPECT_EQ(state.policy().by_value_max_bytes(), 0u);

  request.add_fields("colour");
  EXPECT_TRUE(absl::IsInvalidArgument(PlanPolicy(request, &state).status()));
  request.clear_fields();  // a whole policy
  ASSERT_TRUE(PlanPolicy(request, &state).ok());
  EXPECT_FALSE(state.shards(0).next_policy().evicts());
  EXPECT_EQ(state.shards(1).next_policy().mirrors(), 0u);
}

TEST(Policy, DefaultsFollowTheFabricAndTheNumberOfReplicas) {
  ClusterOptions options;
  EXPECT_EQ(PolicyOf(options, "shm").by_value_max_bytes(), 4096u);
  EXPECT_EQ(PolicyOf(options, "verbs").by_value_max_bytes(), 256u);
  EXPECT_EQ(PolicyOf(options, "shm").min_replicas(), 2u);
  options.replicas = 1;
  EXPECT_EQ(PolicyOf(options, "shm").min_replicas(), 1u);
  EXPECT_EQ(PolicyOf(options, "shm").mirrors(), 0u);
}

TEST(Policy, ZerosThatMakeNoSenseStayAsTheyAre) {
  const proto::Policy current = PolicyOf(ClusterOptions(), "shm");
  proto::Policy wanted;
  wanted.set_mirrors(2);
  const proto::Policy policy = Completed(wanted, current);
  EXPECT_EQ(policy.mirrors(), 2u);
  EXPECT_EQ(policy.by_value_max_bytes(), 0u);  // a value that makes sense
  EXPECT_EQ(policy.window_bytes(), current.window_bytes());
  EXPECT_EQ(policy.lease_us(), current.lease_us());
  EXPECT_EQ(policy.session_lease_us(), current.session_lease_us());
  EXPECT_EQ(policy.min_replicas(), current.min_replicas());
  EXPECT_FALSE(SamePolicy(policy, current));
  EXPECT_TRUE(SamePolicy(current, Completed(current, policy)));
}

TEST(SetPolicy, NewPolicyIsANewConfigurationWithTheSameMembers) {
  FakeCluster cluster(WithShards(3));
  cluster.Form();
  proto::SetPolicyRequest request;
  request.mutable_policy()->set_mirrors(2);
  request.mutable_policy()->set_by_value_max_bytes(0);
  request.mutable_policy()->set_lease_us(5'000'000);
  request.add_shards(1);
  Effects effects;
  ASSERT_TRUE(cluster.core().SetPolicy(request, cluster.now_ns, &effects).ok());
  cluster.Execute(std::move(effects));
  EXPECT_THAT(Pending(cluster, request), Not(IsEmpty()));
  cluster.Settle();
  EXPECT_THAT(Pending(cluster, request), IsEmpty());
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);
  EXPECT_EQ(cluster.stored_shard(1).epoch(), 2u);
  EXPECT_EQ(cluster.stored_shard(1).policy().mirrors(), 2u);
  EXPECT_EQ(cluster.stored_shard(1).policy().by_value_max_bytes(), 0u);
  // Zero makes no sense for a window: it stays.
  EXPECT_EQ(cluster.stored_shard(1).policy().window_bytes(), 64u << 20);
  EXPECT_EQ(cluster.stored().longest_lease_us(), 5'000'000u);
  EXPECT_EQ(cluster.stored().policy().mirrors(), 1u);
}

TEST(SetPolicy, ShardGoesOnWhenThePolicyAsksForFewer) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.Kill(1);
  cluster.Kill(2);
  cluster.Rounds(8);
  EXPECT_FALSE(cluster.AllActive());
  proto::SetPolicyRequest request;
  request.mutable_policy()->set_min_replicas(1);
  Effects effects;
  ASSERT_TRUE(cluster.core().SetPolicy(request, cluster.now_ns, &effects).ok());
  cluster.Execute(std::move(effects));
  cluster.Rounds(8);
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_THAT(cluster.stored_shard(0).members(), ElementsAre(3));
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(SetPolicy, NewPolicySurvivesTheCoordinator) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.Kill(2);
  cluster.Settle();
  proto::SetPolicyRequest request;
  request.mutable_policy()->set_mirrors(0);
  Effects effects;
  ASSERT_TRUE(cluster.core().SetPolicy(request, cluster.now_ns, &effects).ok());
  cluster.Execute(std::move(effects));
  cluster.Settle();
  EXPECT_THAT(Pending(cluster, request), HasSubstr("server 2 is unreachable"));
  cluster.RestartCoordinator();
  cluster.Start(2);
  cluster.Settle();
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).policy().mirrors(), 0u);
}

TEST(SetPolicy, OnlyTheNamedShardsAreWaitedFor) {
  FakeCluster cluster(WithShards(2));
  cluster.Form();
  proto::SetPolicyRequest all_three;
  all_three.add_shards(0);
  all_three.add_fields("min_replicas");
  all_three.mutable_policy()->set_min_replicas(3);
  ASSERT_TRUE(cluster.Ask(PlanPolicy, all_three).ok());
  cluster.Kill(3);
  cluster.Rounds(10);
  proto::SetPolicyRequest request;
  request.add_shards(1);
  request.add_fields("mirrors");
  ASSERT_TRUE(cluster.Ask(PlanPolicy, request).ok());
  EXPECT_EQ(Pending(cluster, request), "");
  EXPECT_THAT(Pending(cluster, all_three), HasSubstr("shard 0: server 3"));
  request.mutable_policy()->set_mirrors(2);
  EXPECT_THAT(Pending(cluster, request), HasSubstr("another policy"));
}

TEST(SetPolicy, EpochIsCheckedAlsoWithoutShards) {
  FakeCluster cluster(WithShards(2));
  cluster.Form();
  proto::SetPolicyRequest request;
  request.add_fields("mirrors");
  request.set_if_epoch(2);
  EXPECT_TRUE(
      absl::IsFailedPrecondition(cluster.Ask(PlanPolicy, request).status()));
  EXPECT_EQ(cluster.stored().policy().mirrors(), 1U);
  request.set_if_epoch(1);
  EXPECT_TRUE(cluster.Ask(PlanPolicy, request).ok());
  EXPECT_EQ(cluster.entry(1).policy().mirrors(), 0U);
}

TEST(SetPolicy, NamedFieldOfZeroIsRefusedWhereZeroMakesNoSense) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  for (const char* field : {"window_bytes", "lease_us", "session_lease_us",
                            "copy_bytes_per_second", "min_replicas"}) {
    proto::SetPolicyRequest request;
    request.add_fields(field);
    EXPECT_TRUE(
        absl::IsInvalidArgument(cluster.Ask(PlanPolicy, request).status()))
        << field;
  }
}

TEST(Policy, GivenFlagsThatTheStoreOverridesAreNamed) {
  ClusterOptions options;
  proto::StoredState stored;
  *stored.mutable_policy() = PolicyOf(options, "verbs");
  stored.add_shards()->set_start(1000);
  options.first_version = 1000;
  options.lease_us *= 2;
  options.evicts = true;
  EXPECT_THAT(IgnoredPolicyFlags(
                  options, {"lease", "mirrors", "by-value-max-bytes"}, stored),
              ElementsAre(HasSubstr("--lease has no effect")));
  ++options.first_version;
  EXPECT_THAT(IgnoredPolicyFlags(options, {"first-version"}, stored),
              ElementsAre(HasSubstr("--first-version has no effect")));
}

TEST(SetPolicy, NonsenseIsRefusedAndChangesNothing) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  const std::string before = cluster.stored().SerializeAsString();
  const auto refused = [&](proto::SetPolicyRequest request) {
    Effects effects;
    const absl::Status status =
        cluster.core().SetPolicy(request, cluster.now_ns, &effects);
    cluster.Execute(std::move(effects));
    cluster.Settle();
    EXPECT_EQ(cluster.stored().SerializeAsString(), before);
    return std::string(status.message());
  };
  proto::SetPolicyRequest mirrors;
  mirrors.mutable_policy()->set_mirrors(3);
  EXPECT_THAT(refused(mirrors), HasSubstr("mirrors is 3"));
  proto::SetPolicyRequest lease;
  lease.mutable_policy()->set_lease_us(1);
  EXPECT_THAT(refused(lease), HasSubstr("lease is 1 us"));
  proto::SetPolicyRequest shard;
  shard.add_shards(5);
  EXPECT_THAT(refused(shard), HasSubstr("there is no shard 5"));
}

}  // namespace
}  // namespace whale::control::policy_test
