// Leases that a coordinator grants, and how it begins and ends to lead.

#include <algorithm>

#include "common/workers.h"
#include "control/core/state/policy.h"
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

// Hosts 1 to 3. The streams of frozen servers stay open.
class FrozenHost {
 public:
  FrozenHost(uint32_t workers, bool waits_for_lease)
      : cluster(Options(waits_for_lease)), workers_(workers) {
    for (const uint32_t host : {1, 2, 3})
      cluster.AddHost(host, workers, workers);
    cluster.Rounds(20);
    EXPECT_TRUE(cluster.AllActive());
    cluster.awaits_peer_leases = false;
    // So the exclusion of one worker is news for those that still count as
    // present.
    for (uint32_t worker = 1; worker <= workers; ++worker) {
      Pass(40);
      const uint32_t id = WorkerServer(3, worker);
      cluster.Say(id);
      cluster.Settle();
      cluster.server(id).deaf = true;
      cluster.lost_reports.insert(id);
    }
  }
  void Pass(int duration_ms) {
    for (; duration_ms > 0; duration_ms -= 40) {
      cluster.Advance(40 * kMs);
      for (uint32_t worker = 1; worker <= workers_; ++worker) {
        for (const uint32_t host : {1, 2})
          cluster.Say(WorkerServer(host, worker));
      }
      cluster.Settle();
    }
  }
  bool AllServeWithoutIt() const {
    return cluster.AllActive() &&
           std::ranges::all_of(
               cluster.stored().shards(),
               [](const auto& shard) { return shard.members_size() == 2; });
  }

  FakeCluster cluster;

 private:
  static ClusterOptions Options(bool waits_for_lease) {
    ClusterOptions options = WithShards(0);
    options.waits_for_lease = waits_for_lease;
    return options;
  }

  const uint32_t workers_;
};

TEST(LeaseWait, FrozenHostCostsOneLeaseWithAnyNumberOfWorkers) {
  for (const bool waits_for_lease : {false, true}) {
    for (const uint32_t workers : {2, 3, 6}) {
      FrozenHost host(workers, waits_for_lease);
      host.Pass(2000);
      EXPECT_FALSE(host.AllServeWithoutIt()) << workers;
      host.Pass(200);
      EXPECT_TRUE(host.AllServeWithoutIt()) << workers;
    }
  }
}

TEST(LeaseWait, LaterDirectivesDoNotProlongIt) {
  FrozenHost host(/*workers=*/2, /*waits_for_lease=*/false);
  proto::SetPolicyRequest request;
  request.add_fields("copy_bytes_per_second");
  for (uint64_t change = 1; change <= 5; ++change) {
    host.Pass(360);
    request.mutable_policy()->set_copy_bytes_per_second(change << 25);
    ASSERT_TRUE(host.cluster.Ask(PlanPolicy, request).ok());
  }
  host.Pass(400);
  EXPECT_TRUE(host.AllServeWithoutIt());
}

// A server whose stream has closed is absent at once, but may still serve.
TEST(LeaseWait, LastsAWholeLeaseFromTheLastReport) {
  FrozenHost host(/*workers=*/2, /*waits_for_lease=*/true);
  for (const uint32_t worker : {1, 2})
    host.cluster.Kill(WorkerServer(3, worker));
  host.Pass(2000);
  EXPECT_FALSE(host.AllServeWithoutIt());
  host.Pass(200);
  EXPECT_TRUE(host.AllServeWithoutIt());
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
