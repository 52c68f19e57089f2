#include "common/version.h"

#include "gtest/gtest.h"

namespace whale::version_test {
namespace {

TEST(VersionTest, TheOlderSideMustBeUpgraded) {
  EXPECT_EQ(WhyNoCommonVersion("server 2", {10, 10}, "the cluster", {11, 11}),
            "server 2 speaks version 10, the cluster version 11: upgrade "
            "server 2 to a release that speaks version 11");
}

TEST(VersionTest, AnOldClusterMustAlsoBeRaised) {
  EXPECT_EQ(
      WhyNoCommonVersion("server 2", {20, 21}, kTheCluster, {11, 16}),
      "server 2 speaks versions 20 to 21, the cluster versions 11 to 16: "
      "upgrade the cluster to release 0.20.0 if it runs an older one, and "
      "run `whale admin raise-version`");
}

TEST(VersionTest, ReadsMoreVersionsThanItSpeaks) {
  EXPECT_EQ(kReleaseVersions.oldest + 1, kReleaseVersions.newest);
  EXPECT_FALSE(IsReadableVersion(10));
  EXPECT_TRUE(IsReadableVersion(11));
  EXPECT_TRUE(IsReadableVersion(kReleaseVersions.newest));
  EXPECT_FALSE(IsReadableVersion(kReleaseVersions.newest + 1));
}

TEST(VersionTest, UnreadableFileNamesTheReleaseThatReadsIt) {
  const uint32_t newer = kReleaseVersions.newest + 1;
  EXPECT_EQ(WhyUnreadable("the pool", newer),
            "the pool has version " + std::to_string(newer) +
                ", this program reads versions 11 to " +
                std::to_string(newer - 1) +
                ": use a newer release of whale, which reads version " +
                std::to_string(newer));
  EXPECT_NE(WhyUnreadable("the pool", 1).find("an older release"),
            std::string::npos);
}

}  // namespace
}  // namespace whale::version_test
