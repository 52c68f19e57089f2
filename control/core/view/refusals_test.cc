// Servers that may not join, and the message for the operator.

#include "control/core/view/refusals.h"

#include <vector>

#include "control/core/plan/plans.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::refusals_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

ClusterOptions OneShard() {
  ClusterOptions options;
  options.shard_count = 1;
  return options;
}

// A cluster that is formed, and a stranger that tries to join it.
class Refusals : public ::testing::Test {
 protected:
  Refusals() : cluster_(OneShard()) { cluster_.Form(); }

  // The answer to a process that reports like server 2, except for `change`.
  template <typename Change>
  std::string Told(Change change) {
    FakeServer stranger(2, 9999);
    stranger.base.set_cluster_uuid(cluster_.stored().cluster_uuid());
    stranger.base.set_shard_count(1);
    change(stranger.base);
    cluster_.Kill(2);
    cluster_.Settle();
    Effects effects;
    cluster_.core().OnReport(stranger.Report(), cluster_.now_ns, &effects);
    for (const SendDirective& send : effects.directives) {
      if (send.incarnation == Incarnation(9999)) {
        return send.directive.refused();
      }
    }
    return "no answer";
  }

  FakeCluster cluster_;
};

TEST_F(Refusals, NoneWithoutCause) {
  EXPECT_EQ(Told([](proto::ServerReport&) {}), "");
}

TEST(RefusalsWithoutStore, EpochThatWouldOverflowInARecovery) {
  for (const bool is_ended : {false, true}) {
    proto::ServerReport report = FakeServer(1, 9999).Report();
    report.clear_shards();
    proto::ShardReport* shard = report.add_shards();
    ASSERT_EQ(WhyRefused(report, OneShard(), nullptr), "");
    is_ended ? shard->set_ended_epoch(UINT64_MAX)
             : shard->set_epoch(UINT64_MAX);
    EXPECT_THAT(WhyRefused(report, OneShard(), nullptr),
                HasSubstr("epoch of shard 0 is out of range"));
  }
}

TEST_F(Refusals, ServerThatIsTooOldOrTooNewForTheCluster) {
  const uint32_t present = kReleaseVersions.newest;
  const auto with = [](uint32_t oldest, uint32_t newest) {
    return [=](proto::ServerReport& report) {
      report.set_oldest_version(oldest);
      report.set_newest_version(newest);
    };
  };
  EXPECT_THAT(Told(with(present - 2, present - 1)),
              HasSubstr("upgrade server 2 to a release"));
  EXPECT_THAT(Told(with(present + 1, present + 2)),
              HasSubstr("whale admin raise-version"));
  EXPECT_EQ(Told(with(present, present + 1)), "");
}

TEST_F(Refusals, OtherCluster) {
  EXPECT_THAT(Told([](auto& r) { r.set_cluster_uuid("fedcba9876543210"); }),
              AllOf(HasSubstr("66656463-6261-3938-3736-353433323130"),
                    HasSubstr("check the pool's path")));
}

TEST_F(Refusals, UnknownServer) {
  EXPECT_THAT(Told([](auto& r) { r.set_server_id(9); }),
              HasSubstr("server id 9 is not in this cluster"));
  EXPECT_THAT(Told([](auto& r) { r.set_server_id(0); }),
              HasSubstr("server id 0 is not in this cluster"));
}

TEST_F(Refusals, OtherFabricThanAServerThatIsThere) {
  const auto on_verbs = [](auto& r) { r.set_fabric("verbs"); };
  EXPECT_THAT(Told(on_verbs),
              AllOf(HasSubstr("server 2 uses the fabric verbs, server 1 shm"),
                    HasSubstr("the same --fabric")));
  // Nobody is left who uses another.
  cluster_.Kill(1);
  cluster_.Kill(3);
  cluster_.Settle();
  cluster_.Advance(CoreOptions().register_grace_ns);
  EXPECT_EQ(Told(on_verbs), "");
}

TEST_F(Refusals, OtherFabricThanServersOnTheirWayToANewCoordinator) {
  const auto on_verbs = [](auto& r) { r.set_fabric("verbs"); };
  cluster_.lost_reports = {1, 2, 3};
  cluster_.RestartCoordinator();
  cluster_.Settle();
  EXPECT_EQ(Told(on_verbs), "no answer");
  cluster_.lost_reports.clear();
  cluster_.Say(1);
  cluster_.Settle();
  EXPECT_EQ(cluster_.server(1).refused, "");
  EXPECT_THAT(Told(on_verbs), HasSubstr("the same --fabric"));
}

TEST_F(Refusals, NewServerWithAnotherFabricThoughAllOthersAreAway) {
  Effects effects;
  proto::ServerRequest fourth;
  fourth.set_server_id(4);
  ASSERT_TRUE(cluster_.core()
                  .Change([&](auto* s) { return PlanAddServer(fourth, s); },
                          cluster_.now_ns, &effects)
                  .ok());
  cluster_.Execute(std::move(effects));
  for (const uint32_t id : {1, 2, 3}) cluster_.Kill(id);
  cluster_.Settle();
  cluster_.Advance(CoreOptions().register_grace_ns);
  EXPECT_THAT(Told([](auto& r) {
                r.set_server_id(4);
                r.set_fabric("tcp");
              }),
              HasSubstr("server 4 uses the fabric tcp, the cluster shm: start "
                        "it with --fabric shm"));
}

TEST_F(Refusals, OtherGeometry) {
  EXPECT_THAT(Told([](auto& r) { r.set_segment_bytes(16 << 20); }),
              HasSubstr("segments of 16777216 bytes"));
  EXPECT_THAT(Told([](auto& r) { r.set_ring_slots(128); }),
              AllOf(HasSubstr("128 slots"), HasSubstr("the cluster 64")));
  EXPECT_THAT(Told([](auto& r) { r.set_shard_count(64); }),
              HasSubstr("formatted for 64 shards"));
}

TEST_F(Refusals, MalformedReports) {
  EXPECT_THAT(Told([](auto& r) { r.set_pool_uuid("short"); }),
              HasSubstr("malformed"));
  EXPECT_THAT(Told([](auto& r) { r.set_cluster_uuid("short"); }),
              HasSubstr("malformed"));
  EXPECT_THAT(Told([](auto& r) { r.set_zone(std::string(65, 'z')); }),
              HasSubstr("the zone's name has more than 64 bytes"));
  EXPECT_THAT(Told([](auto& r) { r.add_shards()->set_shard(4'000'000); }),
              HasSubstr("shard 4000000 is out of range"));
  EXPECT_THAT(Told([](auto& r) {
                r.add_shards();
                r.add_shards();
              }),
              HasSubstr("named twice"));
}

TEST(RefusalsOfNewCluster, IdsSizesAndForeignPools) {
  ClusterOptions options = OneShard();
  options.segment_bytes = kTestSegmentBytes;
  FakeServer server(2, 1);
  EXPECT_EQ(WhyRefused(server.Report(), options, nullptr), "");
  server.base.set_segment_bytes(2 * kTestSegmentBytes);
  EXPECT_THAT(WhyRefused(server.Report(), options, nullptr),
              HasSubstr("wants 8388608"));
  server.base.set_segment_bytes(kTestSegmentBytes);
  server.base.set_cluster_uuid("fedcba9876543210");
  // It waits until the store is recovered.
  EXPECT_EQ(WhyRefused(server.Report(), options, nullptr), "");
  FakeServer fourth(4, 1);
  EXPECT_THAT(WhyRefused(fourth.Report(), options, nullptr),
              HasSubstr("its servers are 1 to 3"));
}

TEST(SecondProcess, WithTheSameIdIsRefusedOnceTheFirstProvesItLives) {
  FakeCluster cluster(OneShard());
  cluster.Form();
  FakeServer second(2, 9999);
  const auto told = [&] {
    Effects effects;
    cluster.core().OnReport(second.Report(), cluster.now_ns, &effects);
    std::string refused;
    for (const SendDirective& send : effects.directives) {
      if (send.incarnation == Incarnation(9999)) {
        refused = send.directive.refused();
      }
    }
    cluster.Execute(std::move(effects));
    return refused;
  };
  EXPECT_EQ(told(), "");  // the first may be dead: not told anything yet
  EXPECT_THAT(cluster.core().Status(cluster.now_ns).refused_rivals(),
              IsEmpty());
  cluster.Rounds(2);
  EXPECT_THAT(told(), HasSubstr("another process with server id 2"));
  const proto::ClusterStatus status = cluster.core().Status(cluster.now_ns);
  ASSERT_EQ(status.refused_rivals_size(), 1);
  EXPECT_EQ(status.refused_rivals(0).fabric_address(),
            second.Report().fabric_address());
  EXPECT_THAT(
      status.warnings(),
      ::testing::ElementsAre(HasSubstr("a second process with server id 2")));
  EXPECT_THAT(
      cluster.core().Status(cluster.now_ns + 60'000'000'000).refused_rivals(),
      IsEmpty());
  EXPECT_TRUE(cluster.AllActive());
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);
  EXPECT_THAT(cluster.Violations(), IsEmpty());
}

TEST(SecondProcess, IsRefusedBeforeTheClusterIsFormed) {
  FakeCluster cluster(OneShard());
  cluster.AddServer(2);
  cluster.Settle();
  FakeServer second(2, 9999);
  Effects first;
  cluster.core().OnReport(second.Report(), cluster.now_ns, &first);
  cluster.Execute(std::move(first));
  cluster.Settle();
  Effects next;
  cluster.core().OnReport(second.Report(), cluster.now_ns, &next);
  ASSERT_EQ(next.directives.size(), 1u);
  EXPECT_THAT(next.directives[0].directive.refused(),
              HasSubstr("another process with server id 2"));
}

TEST(SecondProcess, TakesOverAlthoughReportsOfTheDeadFirstArriveLate) {
  FakeCluster cluster(OneShard());
  cluster.Form();
  const uint64_t old = cluster.server(2).incarnation();
  std::vector<proto::ServerReport> late(5);
  for (proto::ServerReport& report : late) report = cluster.server(2).Report();
  cluster.Start(2);
  cluster.Settle();
  for (const proto::ServerReport& report : late) {
    Effects effects;
    cluster.core().OnReport(report, cluster.now_ns, &effects);
    cluster.Execute(std::move(effects));
    cluster.Say(2);
    cluster.Settle();
  }
  ASSERT_EQ(cluster.server(2).refused, "");
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 1u);  // the old stream is open
  Effects effects;
  cluster.core().OnServerGone(ServerId(2), Incarnation(old), cluster.now_ns,
                              &effects);
  cluster.Execute(std::move(effects));
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
  EXPECT_TRUE(cluster.AllActive());
}

TEST(SecondProcess, TakesOverWhenTheFirstHasBeenSilentForItsLease) {
  FakeCluster cluster(OneShard());
  cluster.Form();
  cluster.Start(2);  // no stream was closed: its machine is gone
  cluster.Rounds(10);
  // The shard goes on without the first process, then takes the second in.
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 3u);
  EXPECT_EQ(cluster.stored_shard(0).members_size(), 3);
  EXPECT_TRUE(cluster.AllActive());
}

TEST(OldReport, IsIgnored) {
  FakeCluster cluster(OneShard());
  cluster.Form();
  const proto::ServerReport old = cluster.server(2).Report();
  cluster.Restart(3);
  cluster.Settle();
  ASSERT_EQ(cluster.stored_shard(0).epoch(), 2u);
  Effects effects;
  cluster.core().OnReport(old, cluster.now_ns, &effects);
  cluster.Execute(std::move(effects));
  cluster.Settle();
  EXPECT_EQ(cluster.stored_shard(0).epoch(), 2u);
  EXPECT_TRUE(cluster.AllActive());
}

}  // namespace
}  // namespace whale::control::refusals_test
