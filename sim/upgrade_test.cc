// Servers get a new release one after the other, and then the cluster a new
// version. The coordinator has the new release from the beginning.
#include <gtest/gtest.h>

#include <cstddef>
#include <string>

#include "common/version.h"
#include "sim/cluster_fixture.h"

namespace whale::sim::upgrade_test {
namespace {

constexpr VersionRange kOld = kOnlyLastVersion;
constexpr VersionRange kNew = kReleaseVersions;

class UpgradeTest : public ClusterTest {
 protected:
  void FormOld(uint64_t seed) {
    ClusterSetup setup;
    setup.server_versions = kOld;
    setup.survives = pmem::Survives::kPower;
    setup.network.flush_method = fabric::FlushMethod::kReadAfterWrite;
    Form(seed, setup);
    ASSERT_TRUE(Put("key", "first").ok());
  }
  // The server gets this release, and is a whole replica again.
  void Install(size_t server, const VersionRange& versions) {
    cluster_->CrashServer(server, /*power=*/false);
    cluster_->server(server).Install(versions);
    cluster_->StartServer(server);
    AwaitWhole();
    const std::string value = "value" + std::to_string(++installed_);
    ASSERT_TRUE(Put("key", value).ok());
    for (uint32_t replica = 1; replica <= 3; ++replica) {
      EXPECT_EQ(Get("key", replica).value_or(""), value);
    }
  }
  void AwaitWhole() {
    const int64_t end_ns = world_->now_ns() + 20 * kSecond;
    do {
      ASSERT_LT(world_->now_ns(), end_ns) << cluster_->Failure();
      Run(10 * kMillisecond);
    } while (!cluster_->IsWhole());
  }

  int installed_ = 0;
};

TEST_F(UpgradeTest, VersionRisesOnceAllServersSpeakIt) {
  FormOld(1);
  for (size_t server = 0; server < 3; ++server) {
    EXPECT_FALSE(cluster_->coordinator().RaiseVersion().ok());
    ASSERT_NO_FATAL_FAILURE(Install(server, kNew));
    EXPECT_EQ(cluster_->server(server).pool()->version(), kOld.newest);
  }
  EXPECT_EQ(cluster_->Failure(), "");
  EXPECT_TRUE(cluster_->coordinator().RaiseVersion().ok());
  Run(kSecond);
  for (size_t server = 0; server < 3; ++server) {
    EXPECT_EQ(cluster_->server(server).pool()->version(), kNew.newest);
  }
  ASSERT_NO_FATAL_FAILURE(Install(1, kNew));
  EXPECT_EQ(cluster_->Failure(), "");
}

TEST_F(UpgradeTest, NewClientOutlivesTheEndOfOldClients) {
  FormOld(4);
  for (const size_t server : {0, 1, 2}) {
    ASSERT_NO_FATAL_FAILURE(Install(server, kNew));
  }
  // Its connections are of the old version.
  ASSERT_TRUE(
      cluster_->coordinator().RaiseVersion(/*end_old_clients=*/true).ok());
  Run(kSecond);
  EXPECT_TRUE(Put("key", "last").ok());
}

TEST_F(UpgradeTest, OldReleaseComesBackBeforeTheVersionIsRaised) {
  FormOld(2);
  for (const size_t server : {0, 1, 2}) {
    ASSERT_NO_FATAL_FAILURE(Install(server, kNew));
  }
  for (const size_t server : {2, 0, 1}) {
    ASSERT_NO_FATAL_FAILURE(Install(server, kOld));
  }
  EXPECT_EQ(cluster_->Failure(), "");
}

TEST_F(UpgradeTest, OldReleaseIsRefusedAfterTheVersionWasRaised) {
  FormOld(3);
  for (const size_t server : {0, 1, 2}) {
    ASSERT_NO_FATAL_FAILURE(Install(server, kNew));
  }
  ASSERT_TRUE(cluster_->coordinator().RaiseVersion().ok());
  Run(kSecond);
  cluster_->CrashServer(2, /*power=*/false);
  cluster_->server(2).Install(kOld);
  cluster_->StartServer(2);
  Run(kSecond);
  EXPECT_NE(cluster_->server(2).server()->why_over().find(
                "upgrade server 3 to a release"),
            std::string::npos);
  EXPECT_TRUE(Put("key", "last").ok());
}

}  // namespace
}  // namespace whale::sim::upgrade_test
