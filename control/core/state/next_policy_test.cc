#include "control/core/state/next_policy.h"

#include "control/core/state/policy.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::next_policy_test {
namespace {

using ::testing::HasSubstr;

// Only server 1 of three is left.
class NextPolicyTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.Form();
    cluster_.Kill(2);
    cluster_.Kill(3);
    ASSERT_EQ(Ask(MinReplicas(1)).state(), proto::PLAN_DONE);
    ASSERT_EQ(Shard().members_size(), 1);
  }
  void TearDown() override {
    EXPECT_THAT(cluster_.Violations(), ::testing::IsEmpty());
  }

  static proto::SetPolicyRequest MinReplicas(uint32_t count) {
    proto::SetPolicyRequest request;
    request.add_fields("min_replicas");
    request.mutable_policy()->set_min_replicas(count);
    return request;
  }
  proto::PlanProgress Progress(const proto::SetPolicyRequest& request) {
    cluster_.Rounds(20);
    proto::CheckPlanRequest check;
    *check.mutable_policy() = request;
    return cluster_.core().CheckPlan(check, cluster_.now_ns).value();
  }
  proto::PlanProgress Ask(const proto::SetPolicyRequest& request) {
    EXPECT_EQ(cluster_.Ask(PlanPolicy, request).status(), absl::OkStatus());
    return Progress(request);
  }
  const proto::StoredShard& Shard() { return cluster_.stored_shard(0); }

  FakeCluster cluster_{WithShards(1)};
};

TEST_F(NextPolicyTest, MinReplicasRisesWithTheMembers) {
  const uint64_t epoch = Shard().epoch();
  EXPECT_THAT(Ask(MinReplicas(3)).reason(), HasSubstr("1 instead of the 3"));
  EXPECT_THAT(cluster_.Status().warnings(),
              ::testing::Contains(HasSubstr("fewer copies than asked")));
  EXPECT_EQ(cluster_.entry(0).policy().min_replicas(), 1U);
  EXPECT_EQ(Shard().epoch(), epoch);

  cluster_.Start(2);
  EXPECT_EQ(Progress(MinReplicas(3)).state(), proto::PLAN_UNDER_WAY);
  EXPECT_EQ(cluster_.entry(0).policy().min_replicas(), 2U);
  cluster_.Start(3);
  EXPECT_EQ(Progress(MinReplicas(3)).state(), proto::PLAN_DONE);
  EXPECT_EQ(cluster_.entry(0).policy().min_replicas(), 3U);
  EXPECT_THAT(cluster_.Status().warnings(), ::testing::IsEmpty());
}

TEST_F(NextPolicyTest, OtherSettingsDoNotWait) {
  Ask(MinReplicas(2));
  proto::SetPolicyRequest window;
  window.add_fields("window_bytes");
  window.mutable_policy()->set_window_bytes(1 << 20);
  EXPECT_EQ(Ask(window).state(), proto::PLAN_DONE);
  EXPECT_EQ(Shard().policy().window_bytes(), 1U << 20);
  EXPECT_EQ(PlannedPolicy(Shard()).min_replicas(), 2U);
}

TEST_F(NextPolicyTest, ConfigurationOfAnOlderReleaseIsCorrected) {
  proto::StoredState old = cluster_.stored();
  old.mutable_shards(0)->mutable_policy()->set_min_replicas(2);
  cluster_.PutStoreBack(old);
  EXPECT_EQ(Progress(MinReplicas(2)).state(), proto::PLAN_UNDER_WAY);
  EXPECT_EQ(Shard().policy().min_replicas(), 1U);
  EXPECT_TRUE(cluster_.AllActive());
}

}  // namespace
}  // namespace whale::control::next_policy_test
