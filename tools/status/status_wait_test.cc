#include "tools/status/status_wait.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::tools::status_wait_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Goal = StatusWait::Goal;
using State = StatusWait::State;

proto::ClusterStatus WholeWithEtcd(bool is_up) {
  proto::ClusterStatus status;
  status.mutable_map()->add_shards();
  status.mutable_control_plane()->add_store_members()->set_alive(is_up);
  return status;
}

StatusWait::Step Poll(
    StatusWait& wait, int at_s,
    const absl::StatusOr<proto::ClusterStatus>& status = WholeWithEtcd(true)) {
  return wait.OnPoll(status, absl::Seconds(at_s), absl::Seconds(at_s));
}

TEST(StatusWaitTest, WaitForReplicasIgnoresOtherServices) {
  StatusWait wait(Goal::kReplicas, absl::ZeroDuration());
  EXPECT_EQ(Poll(wait, 0, WholeWithEtcd(false)).state, State::kDone);
}

TEST(StatusWaitTest, EachMissRestartsTheConfirmation) {
  using Reply = absl::StatusOr<proto::ClusterStatus>;
  proto::ClusterStatus copying = WholeWithEtcd(true);
  copying.add_not_whole(0);
  for (const Reply& miss : {Reply(copying), Reply(WholeWithEtcd(false)),
                            Reply(absl::UnavailableError("no leader"))}) {
    StatusWait wait(Goal::kAll, absl::ZeroDuration());
    EXPECT_EQ(Poll(wait, 0).state, State::kWaiting);
    EXPECT_EQ(Poll(wait, 5, miss).state, State::kWaiting);
    EXPECT_EQ(Poll(wait, 6).state, State::kWaiting);
    EXPECT_EQ(Poll(wait, 10).state, State::kWaiting);
    EXPECT_EQ(Poll(wait, 11).state, State::kDone);
  }
}

TEST(StatusWaitTest, OnlyAConfirmationOutlastsTheLimit) {
  StatusWait wait(Goal::kAll, absl::Seconds(1));
  EXPECT_EQ(Poll(wait, 1).state, State::kWaiting);
  EXPECT_EQ(Poll(wait, 2, WholeWithEtcd(false)).state, State::kTimedOut);
}

TEST(StatusWaitTest, ConfirmationNeedsALateReport) {
  StatusWait wait(Goal::kAll, absl::ZeroDuration());
  proto::ClusterStatus status = WholeWithEtcd(true);
  status.add_report_age_us(2'000'000);
  EXPECT_EQ(Poll(wait, 0, status).state, State::kWaiting);
  EXPECT_EQ(Poll(wait, 6, status).state, State::kWaiting);
  EXPECT_EQ(Poll(wait, 7, status).state, State::kDone);
}

TEST(StatusWaitTest, ListsFromBeforeTheWaitConfirmNothing) {
  StatusWait wait(Goal::kAll, absl::Seconds(20));
  proto::ClusterStatus status = WholeWithEtcd(true);
  for (const int at_s : {0, 10, 20}) {
    status.mutable_control_plane()->set_survey_age_us((at_s + 1) * 1'000'000);
    EXPECT_EQ(Poll(wait, at_s, status).state,
              at_s < 20 ? State::kWaiting : State::kTimedOut);
  }
}

TEST(StatusWaitTest, AdviceToStartServersComesLateOrAtTheLimit) {
  proto::ClusterStatus status;
  status.mutable_verdict()->set_cause("forming");
  status.add_warnings("start server 2");
  for (const int limit_s : {3, 0}) {
    StatusWait wait(Goal::kReplicas, absl::Seconds(limit_s));
    EXPECT_THAT(Poll(wait, 2, status).lines,
                ElementsAre(HasSubstr("not formed yet")));
    EXPECT_THAT(Poll(wait, limit_s == 0 ? 10 : 3, status).lines,
                ElementsAre("start server 2"));
  }
}

TEST(StatusWaitTest, DeadSpareIsAwaitedOnlyWithALimit) {
  proto::ClusterStatus status = WholeWithEtcd(true);
  status.add_dead_servers(4);
  StatusWait limited(Goal::kAll, absl::Seconds(9));
  StatusWait endless(Goal::kAll, absl::ZeroDuration());
  EXPECT_THAT(Poll(limited, 0, status).lines,
              ElementsAre(HasSubstr("waits for server 4")));
  EXPECT_EQ(Poll(limited, 9, status).state, State::kTimedOut);
  Poll(endless, 0, status);
  const StatusWait::Step last = Poll(endless, 9, status);
  EXPECT_EQ(last.state, State::kDone);
  EXPECT_THAT(last.lines,
              ::testing::Contains(HasSubstr("server 4 is unreachable")));
}

}  // namespace
}  // namespace whale::tools::status_wait_test
