// Servers of two releases in one cluster, and when its version may be raised.

#include "control/core/view/cluster_version.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::cluster_version_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr uint32_t kPresent = kReleaseVersions.oldest;
constexpr uint32_t kNewest = kReleaseVersions.newest;

class ClusterVersion : public ::testing::Test {
 protected:
  ClusterVersion() {
    cluster_.emplace(WithShards(1));
    cluster().server_versions = kOnlyLastVersion;
    cluster().Form();
  }

  FakeCluster& cluster() { return *cluster_; }
  void Upgrade(uint32_t server) {
    cluster().server(server).base.set_newest_version(kNewest);
    cluster().Restart(server);
    cluster().Settle();
  }
  absl::StatusOr<std::string> Raise(
      const std::vector<proto::StoredCoordinator>& others = {},
      bool end_old_clients = false) {
    proto::RaiseVersionRequest request;
    request.set_end_old_clients(end_old_clients);
    Effects effects;
    auto answer = cluster().core().RaiseVersion(request, others,
                                                cluster().now_ns, &effects);
    cluster().Execute(std::move(effects));
    cluster().Settle();
    return answer;
  }
  void ExpectRefused(const absl::StatusOr<std::string>& answer,
                     const std::string& why) {
    EXPECT_EQ(answer.status().code(), absl::StatusCode::kFailedPrecondition);
    EXPECT_THAT(std::string(answer.status().message()), HasSubstr(why));
    EXPECT_EQ(cluster().stored().cluster_version(), kPresent);
  }

 private:
  std::optional<FakeCluster> cluster_;
};

TEST_F(ClusterVersion, NewClusterHasTheNewestThatItsServersSpeak) {
  EXPECT_EQ(cluster().stored().cluster_version(), kPresent);
  EXPECT_EQ(cluster().directive(1).version(), kPresent);
  EXPECT_EQ(cluster().core().map().cluster_version(), kPresent);
  EXPECT_EQ(cluster().core().map().oldest_version(), kPresent);
}

TEST_F(ClusterVersion, IsRaisedOnceAllServersSpeakTheNewOne) {
  Upgrade(1);
  Upgrade(2);
  ExpectRefused(Raise(), "is not spoken by server 3: upgrade");
  Upgrade(3);
  EXPECT_EQ(cluster().stored().cluster_version(), kPresent);
  EXPECT_EQ(cluster().core().Status(cluster().now_ns).possible_version(),
            kNewest);
  ASSERT_TRUE(Raise().ok());
  EXPECT_EQ(cluster().stored().cluster_version(), kNewest);
  for (const uint32_t server : {1, 2, 3}) {
    EXPECT_EQ(cluster().directive(server).version(), kNewest);
  }
  EXPECT_EQ(cluster().core().map().cluster_version(), kNewest);
  EXPECT_THAT(Raise().value_or(""), HasSubstr("already"));
  EXPECT_EQ(cluster().Violations(), std::vector<std::string>());
}

TEST_F(ClusterVersion, OldClientsAreRefusedOnlyWhileTheOperatorWantsIt) {
  Upgrade(1);
  ExpectRefused(Raise({}, /*end_old_clients=*/true), "is not spoken by");
  EXPECT_EQ(cluster().stored().oldest_client_version(), kPresent);
  Upgrade(2);
  Upgrade(3);
  ASSERT_TRUE(Raise().ok());
  EXPECT_EQ(cluster().core().map().oldest_version(), kPresent);
  EXPECT_THAT(Raise({}, /*end_old_clients=*/true).value_or(""),
              HasSubstr("do not speak version " + std::to_string(kNewest) +
                        " are refused"));
  EXPECT_EQ(cluster().core().map().oldest_version(), kNewest);
  EXPECT_EQ(cluster().directive(1).oldest_client_version(), kNewest);
  EXPECT_THAT(Raise().value_or(""), HasSubstr("served again"));
  EXPECT_EQ(cluster().core().map().oldest_version(), kPresent);
  EXPECT_EQ(cluster().directive(1).oldest_client_version(), kPresent);
}

TEST(NewCluster, HasTheNewestVersionAndServesClientsOfTheLastRelease) {
  FakeCluster cluster(WithShards(1));
  cluster.Form();
  EXPECT_EQ(cluster.core().map().cluster_version(), kNewest);
  EXPECT_EQ(cluster.core().map().oldest_version(), kPresent);
}

TEST(NewCluster, SplitRefusesClientsOfTheLastReleaseOnlyOnRequest) {
  for (const bool end_old_clients : {false, true}) {
    FakeCluster cluster(WithShards(2));
    for (const uint32_t id : {1, 2, 3}) {
      cluster.AddServer(id).base.set_pool_segments(1000);
    }
    cluster.Rounds(3);
    proto::SplitRequest request;
    request.set_shards(3);
    request.set_end_old_clients(end_old_clients);
    Effects effects;
    ASSERT_EQ(cluster.core().Split(request, cluster.now_ns, &effects).status(),
              absl::OkStatus());
    EXPECT_EQ(cluster.core().state().wanted().oldest_client_version(),
              end_old_clients ? kNewest : kPresent);
  }
}

TEST_F(ClusterVersion, ServerThatIsAwayMayBeOld) {
  for (const uint32_t server : {1, 2, 3}) Upgrade(server);
  cluster().Kill(2);
  cluster().Settle();
  ExpectRefused(Raise(), "server 2 is unreachable");
}

TEST_F(ClusterVersion, OldProcessThatWaitsForItsPlaceCounts) {
  for (const uint32_t server : {1, 2, 3}) Upgrade(server);
  FakeServer old(2, 9999);
  old.base.set_newest_version(kPresent);
  old.base.set_cluster_uuid(cluster().stored().cluster_uuid());
  Effects effects;
  cluster().core().OnReport(old.Report(), cluster().now_ns, &effects);
  ExpectRefused(Raise(), "not spoken by the next process of server 2");
}

TEST_F(ClusterVersion, OldCoordinatorThatStandsByMustBeUpgraded) {
  for (const uint32_t server : {1, 2, 3}) Upgrade(server);
  proto::StoredCoordinator other;
  other.set_address("host2:7400");
  other.set_oldest_version(kPresent);
  other.set_newest_version(kPresent);
  ExpectRefused(Raise({other}), "not spoken by coordinator host2:7400");
  other.set_newest_version(kNewest);
  EXPECT_TRUE(Raise({other}).ok());
}

TEST_F(ClusterVersion, OldServerIsRefusedWhileTheNewOneIsBeingStored) {
  for (const uint32_t server : {1, 2, 3}) Upgrade(server);
  Effects effects;
  ASSERT_TRUE(
      cluster().core().RaiseVersion({}, {}, cluster().now_ns, &effects).ok());
  FakeServer old(2, 9999);
  old.base.set_newest_version(kPresent);
  Effects answer;
  cluster().core().OnReport(old.Report(), cluster().now_ns, &answer);
  ASSERT_EQ(answer.directives.size(), 1u);
  EXPECT_THAT(answer.directives[0].directive.refused(),
              HasSubstr("upgrade server 2"));
  cluster().Execute(std::move(effects));
}

TEST_F(ClusterVersion, StoreThatIsOlderThanThePoolsCatchesUp) {
  for (const uint32_t server : {1, 2, 3}) Upgrade(server);
  cluster().server(3).base.set_pool_version(kNewest);
  cluster().Say(3);
  cluster().Settle();
  EXPECT_EQ(cluster().stored().cluster_version(), kNewest);
}

TEST_F(ClusterVersion, OldServerIsRefusedAfterwards) {
  for (const uint32_t server : {1, 2, 3}) Upgrade(server);
  ASSERT_TRUE(Raise().ok());
  cluster().server(2).base.set_newest_version(kPresent);
  cluster().Restart(2);
  cluster().Settle();
  EXPECT_THAT(cluster().server(2).refused,
              AllOf(HasSubstr("server 2 speaks version"),
                    HasSubstr("upgrade server 2 to a release")));
}

}  // namespace
}  // namespace whale::control::cluster_version_test
