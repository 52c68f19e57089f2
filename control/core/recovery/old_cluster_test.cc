// A store whose version no program speaks any more is raised only if its
// cluster has stopped.

#include "control/core/recovery/old_cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "common/version.h"
#include "control/core/recovery/restored_store.h"
#include "control/core/testing/fake_cluster.h"

namespace whale::control::old_cluster_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint32_t kOld = 16;
constexpr uint32_t kRaised = kReleaseVersions.oldest;
// In rounds of 300 ms.
constexpr int kLongerThanALease = 10;
constexpr int kLongerThanTheWait = 110;

// Three servers run a cluster of an old version, and server 1 is no member.
class OldClusterTest : public ::testing::Test {
 protected:
  OldClusterTest() {
    cluster_.Form();
    with_server_1_ = AsOld(cluster_.stored());
    cluster_.Kill(1);
    cluster_.Rounds(kLongerThanALease);
    EXPECT_EQ(cluster_.stored_shard(0).members_size(), 2);
    old_ = AsOld(cluster_.stored());
    for (const uint32_t id : {1, 2, 3}) {
      cluster_.server(id).base.set_pool_version(kOld);
    }
  }
  void TearDown() override { EXPECT_THAT(cluster_.Violations(), IsEmpty()); }

  static proto::StoredState AsOld(proto::StoredState state) {
    state.set_cluster_version(kOld);
    state.clear_oldest_client_version();
    return state;
  }
  void StopAllAndOpen(const proto::StoredState& store) {
    cluster_.Kill(2);
    cluster_.Kill(3);
    cluster_.PutStoreBack(store);
    cluster_.Settle();
  }
  void Start(std::initializer_list<uint32_t> ids) {
    for (const uint32_t id : ids) cluster_.Start(id);
    cluster_.Settle();
  }
  proto::ServerReport ReportOfOldRelease(uint32_t id) {
    proto::ServerReport report = cluster_.server(id).Report();
    report.set_incarnation(9999);
    report.clear_ticket_key();
    report.set_oldest_version(kOldestStoredVersion);
    report.set_newest_version(kRaised - 1);
    return report;
  }
  Effects Report(const proto::ServerReport& report) {
    Effects effects;
    cluster_.core().OnReport(report, cluster_.now_ns, &effects);
    return effects;
  }
  void ExpectUntouched() {
    EXPECT_EQ(cluster_.stored().SerializeAsString(), old_.SerializeAsString());
    EXPECT_EQ(cluster_.core().map().version(), 0U);
    for (const uint32_t id : {1, 2, 3}) {
      EXPECT_EQ(cluster_.server(id).refused, "");
      EXPECT_EQ(cluster_.server(id).base.pool_version(), kOld);
    }
  }
  void ExpectServesRaised() {
    EXPECT_EQ(cluster_.stored().cluster_version(), kRaised);
    EXPECT_EQ(cluster_.server(2).base.pool_version(), kRaised);
    cluster_.Rounds(kLongerThanALease);
    EXPECT_TRUE(cluster_.AllActive());
    EXPECT_EQ(cluster_.core().map().cluster_version(), kRaised);
  }

  FakeCluster cluster_{WithShards(1)};
  proto::StoredState old_;
  proto::StoredState with_server_1_;
};

TEST_F(OldClusterTest, IsRaisedAsSoonAsAllServersHaveRestarted) {
  StopAllAndOpen(old_);
  Start({2, 3});
  ExpectUntouched();
  EXPECT_THAT(cluster_.Status().warnings(),
              ::testing::Contains(HasSubstr("30 s for the servers 1")));
  EXPECT_EQ(cluster_.Status().map().servers_size(), 2);
  Start({1});
  ExpectServesRaised();
}

TEST_F(OldClusterTest, SilentServerIsAwaitedAndJoinsLater) {
  StopAllAndOpen(old_);
  Start({2, 3});
  cluster_.Rounds(kLongerThanTheWait - 2 * kLongerThanALease);
  ExpectUntouched();
  cluster_.Rounds(2 * kLongerThanALease);
  ExpectServesRaised();
  Start({1});
  EXPECT_EQ(cluster_.server(1).base.pool_version(), kRaised);
}

// The first host was upgraded, and cannot reach the others, which still serve.
TEST_F(OldClusterTest, IsNotRaisedWhileAllMembersOfAShardAreSilent) {
  cluster_.lost_reports = {2, 3};
  cluster_.PutStoreBack(old_);
  Start({1});
  cluster_.Rounds(2 * kLongerThanTheWait);
  ExpectUntouched();
  Effects effects;
  EXPECT_THAT(std::string(cluster_.core()
                              .GetTicket(1, {}, wire::Role::kWriter,
                                         cluster_.now_ns, &effects)
                              .message()),
              HasSubstr("no member of shard 0 has reported"));
}

TEST_F(OldClusterTest, MemberWithAnEmptyDirectoryEndsTheWait) {
  StopAllAndOpen(old_);
  cluster_.LosePool(2);
  cluster_.Rounds(kLongerThanTheWait);
  EXPECT_EQ(cluster_.stored().cluster_version(), kRaised);
}

TEST_F(OldClusterTest, ServerOfAnOldReleaseEndsTheCoordinator) {
  StopAllAndOpen(old_);
  Start({2, 3});
  const Effects effects = Report(ReportOfOldRelease(1));
  EXPECT_THAT(effects.exit_message.value_or(""),
              AllOf(HasSubstr("version 16 and still runs: server 1"),
                    HasSubstr("`whale admin raise-version` with release")));
  EXPECT_THAT(effects.directives, IsEmpty());
  cluster_.Rounds(kLongerThanTheWait);
  ExpectUntouched();
}

TEST_F(OldClusterTest, ServerThatWasNotStoppedEndsTheCoordinator) {
  cluster_.PutStoreBack(old_);
  Start({1});
  cluster_.Rounds(kLongerThanTheWait);
  EXPECT_THAT(cluster_.core().resigned(), HasSubstr("has not been stopped"));
  ExpectUntouched();
}

TEST_F(OldClusterTest, OldServerOfAnotherClusterIsNoObstacle) {
  StopAllAndOpen(old_);
  proto::ServerReport stranger = ReportOfOldRelease(1);
  stranger.set_cluster_uuid("fedcba9876543210");
  EXPECT_FALSE(Report(stranger).exit_message.has_value());
  Start({1, 2, 3});
  ExpectServesRaised();
}

TEST_F(OldClusterTest, LateOldServerIsRefusedOnlyOnceTheVersionIsStored) {
  StopAllAndOpen(old_);
  Start({2, 3});
  cluster_.store_answer = absl::UnavailableError("away");
  cluster_.Rounds(kLongerThanTheWait);
  const Effects early = Report(ReportOfOldRelease(1));
  EXPECT_FALSE(early.exit_message.has_value());
  EXPECT_THAT(early.directives, IsEmpty());
  cluster_.store_answer = absl::OkStatus();
  cluster_.Rounds(1);
  const Effects late = Report(ReportOfOldRelease(1));
  EXPECT_FALSE(late.exit_message.has_value());
  ASSERT_EQ(late.directives.size(), 1U);
  EXPECT_THAT(late.directives[0].directive.refused(),
              HasSubstr("upgrade server 1"));
  ExpectServesRaised();
}

TEST_F(OldClusterTest, OldCopyOfTheStoreDoesNotEndTheCoordinatorOfRaisedPools) {
  for (const uint32_t id : {2, 3}) {
    cluster_.server(id).base.set_pool_version(kRaised);
  }
  cluster_.PutStoreBack(old_);
  cluster_.Rounds(kLongerThanTheWait);
  ExpectServesRaised();
}

TEST_F(OldClusterTest, LeaderOfAnOldClusterKeepsItsWholeLease) {
  EXPECT_TRUE(LeaderMayBeDeposed(cluster_.stored()));
  EXPECT_FALSE(LeaderMayBeDeposed(old_));
}

TEST_F(OldClusterTest, RestoredStoreIsRaised) {
  MarkRestored(&old_);
  StopAllAndOpen(old_);
  Start({1, 2, 3});
  ExpectServesRaised();
}

TEST_F(OldClusterTest, StoreThatIsBehindThePoolsIsRaisedByItsRecovery) {
  old_ = with_server_1_;
  StopAllAndOpen(old_);
  Start({1, 2, 3});
  cluster_.Rounds(210);  // the longest lease that there can be
  ExpectUntouched();
  proto::RecoverRequest request;
  request.set_confirm(true);
  Effects effects;
  const auto reply =
      cluster_.core().Recover(request, cluster_.now_ns, &effects);
  ASSERT_TRUE(reply.ok() && reply->stored()) << reply.status();
  cluster_.Execute(std::move(effects));
  cluster_.Settle();
  ExpectServesRaised();
}

}  // namespace
}  // namespace whale::control::old_cluster_test
