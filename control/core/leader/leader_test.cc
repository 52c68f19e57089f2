// Leases that a coordinator grants, and how it begins and ends to lead.

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::leader_test {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

TEST(LeaseGrants, LeaseEchoesTheReportAndNeverComesWithActivation) {
  FakeCluster cluster(WithShards(1));
  for (uint32_t id = 1; id <= 3; ++id) cluster.AddServer(id);
  bool activated = false;
  while (cluster.Step()) {
    const proto::Directive& directive = cluster.directive(1);
    if (cluster.directive(1, 0).step() == proto::STEP_ACTIVATE && !activated) {
      activated = true;
      EXPECT_EQ(directive.lease_us(), 0u);
    }
  }
  EXPECT_TRUE(activated);
  cluster.Rounds(1);
  EXPECT_EQ(cluster.directive(1).lease_us(), 2'000'000u);
  EXPECT_EQ(cluster.directive(1).lease_for_sequence(),
            cluster.server(1).base.sequence());
}

TEST(Ticks, RestOnlyWhileNothingCanBecomeDue) {
  FakeCluster cluster(WithShards(1));
  const auto quiet_ns = [&] { return cluster.core().QuietNs(cluster.now_ns); };
  EXPECT_EQ(quiet_ns(), 0);
  cluster.Form();
  cluster.Rounds(1);
  EXPECT_GT(quiet_ns(), 200 * kMs);
  cluster.Advance(1100 * kMs);  // half a lease without reports
  EXPECT_EQ(quiet_ns(), 0);
  cluster.Rounds(1);
  EXPECT_GT(quiet_ns(), 200 * kMs);
  cluster.server(1).base.add_peer_evidence()->set_redial_failed(true);
  cluster.Rounds(1);
  EXPECT_EQ(quiet_ns(), 0);
  cluster.server(1).base.clear_peer_evidence();
  cluster.Kill(3);
  cluster.Rounds(1);
  EXPECT_EQ(quiet_ns(), 0);
}

TEST(LeaseGrants, NoLeaseWhileAChangeIsUnderWay) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.server(2).deaf = true;
  cluster.Restart(3);
  cluster.Rounds(1);
  EXPECT_EQ(cluster.stored_shard(0).reserved_epoch(), 2u);
  EXPECT_EQ(cluster.directive(1).lease_us(), 0u);
  EXPECT_EQ(cluster.directive(2).lease_us(), 0u);
}

TEST(LeaseGrants, NoLeaseAfterTheLeadershipIsLost) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.core().OnLeadership(cluster.now_ns + 500 * kMs);
  cluster.Say(1);
  cluster.Settle();
  EXPECT_GT(cluster.directive(1).lease_us(), 0u);
  EXPECT_LT(cluster.directive(1).lease_us(), 500'000u);
  cluster.Advance(500 * kMs);
  cluster.Say(1);
  cluster.Settle();
  EXPECT_EQ(cluster.directive(1).lease_us(), 0u);
}

TEST(Leader, TellsNothingBeforeItsTermIsStored) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  const uint64_t granted = cluster.server(1).lease_until_sequence;
  cluster.store_answer = absl::UnavailableError("disk full");
  cluster.RestartCoordinator();
  cluster.Rounds(3);
  EXPECT_EQ(cluster.server(1).lease_until_sequence, granted);
  EXPECT_EQ(cluster.core().map().version(), 0u);
  EXPECT_THAT(cluster.core().Status(cluster.now_ns).warnings(),
              Contains(HasSubstr("disk full")));
  cluster.store_answer = absl::OkStatus();
  cluster.Rounds(3);
  EXPECT_GT(cluster.server(1).lease_until_sequence, granted);
  EXPECT_TRUE(cluster.AllActive());
}

TEST(Leader, ResignsWhenAnotherCoordinatorHasWritten) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  cluster.store_answer = absl::AbortedError("revision 9");
  cluster.Restart(2);
  cluster.Settle();
  EXPECT_THAT(cluster.core().resigned(), HasSubstr("revision 9"));
  const uint64_t granted = cluster.server(1).lease_until_sequence;
  cluster.Rounds(3);
  EXPECT_EQ(cluster.server(1).lease_until_sequence, granted);
  Effects effects;
  EXPECT_EQ(cluster.core()
                .GetTicket(1, {}, wire::Role::kWriter, cluster.now_ns, &effects)
                .code(),
            absl::StatusCode::kUnavailable);
}

}  // namespace
}  // namespace whale::control::leader_test
