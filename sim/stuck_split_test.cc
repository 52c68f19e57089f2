// The status calls the pause of a split planned only while the split proceeds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "control/core/status/cluster_verdict.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::stuck_split_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

using StuckSplitTest = NetworkTest;

TEST_F(StuckSplitTest, ChildThatWaitsForSpaceIsNoPlannedPause) {
  Start(Usual());
  ASSERT_TRUE(Serves());
  const auto step = [this] {
    return cluster_->store().state()->split().step();
  };
  // Once clients know the child, its copy does not catch up.
  std::string waits_for;
  cluster_->set_report_filter([&](proto::ServerReport* report) {
    for (proto::ShardReport& shard : *report->mutable_shards()) {
      if (step() != proto::SPLIT_NAME || !shard.has_split_copy()) continue;
      shard.mutable_split_copy()->set_caught_up(false);
      shard.mutable_split_copy()->set_waits_for(waits_for);
    }
  });
  proto::SplitRequest request;
  request.set_shards(2);
  request.set_end_atomicity(true);
  EXPECT_EQ(cluster_->coordinator().Split(request), absl::OkStatus());
  Await(30 * kSecond, [&] { return step() == proto::SPLIT_NAME; });
  Run(kSecond);
  EXPECT_THAT(Status().paused_as_planned(), ElementsAre(1));
  EXPECT_EQ(control::VerdictOf(Status()).cause(), "planned_pause");

  waits_for = "free space for shard 1";
  Run(kSecond);
  EXPECT_THAT(Status().paused_as_planned(), IsEmpty());
  EXPECT_EQ(control::VerdictOf(Status()).cause(), "shards_stopped");
  EXPECT_EQ(Status().split().waits_for(), waits_for);
  cluster_->set_report_filter(nullptr);
}

TEST_F(StuckSplitTest, PoolWithFreeSlotsDoesNotSayThatItWaitsForOne) {
  Start(Usual());
  ASSERT_TRUE(Serves());
  cluster_->set_report_filter([](proto::ServerReport* report) {
    EXPECT_THAT(report->note(), Not(HasSubstr("free slot")));
  });
  proto::SplitRequest request;
  request.set_shards(2);
  request.set_end_atomicity(true);
  EXPECT_EQ(cluster_->coordinator().Split(request), absl::OkStatus());
  const auto is_naming = [this] {
    return cluster_->store().state()->split().step() == proto::SPLIT_NAME;
  };
  Await(30 * kSecond, is_naming);
  EXPECT_TRUE(is_naming());
  cluster_->set_report_filter(nullptr);
}

}  // namespace
}  // namespace whale::sim::stuck_split_test
