// Links whose connections open, and then die or carry nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "sim/link_faults.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::dying_links_test {
namespace {

using ::testing::HasSubstr;

// Until a connection gives up: at once, as a NIC by default, and as TCP.
constexpr int64_t kRetriesNs[] = {20 * kMillisecond, 537 * kMillisecond,
                                  10 * kSecond};

class DyingLinksTest : public NetworkTest {
 protected:
  void ExpectExclusionAndReturn(uint32_t server, Direction direction,
                                LinkFault fault, int64_t retry_ns) {
    SCOPED_TRACE(absl::StrCat("server ", server, ", direction ",
                              static_cast<int>(direction), ", retry_ns ",
                              retry_ns));
    ClusterSetup setup = Usual();
    setup.network.retry_ns = retry_ns;
    Start(setup, server);
    WritePauses pauses(cluster_.get());
    FailLinks(cluster_.get(), server, ServersBeside(server), direction, fault);
    Run(kMaxPauseLeases * kLeaseNs);
    EXPECT_FALSE(IsMember(server));
    const uint64_t changes = Changes();
    Run(kLeaseNs / 4);
    EXPECT_LT(pauses.longest_ns(), kMaxPauseLeases * kLeaseNs);
    pauses.Stop();
    Run(3 * kLeaseNs);
    EXPECT_EQ(Changes(), changes);
    EXPECT_THAT(Warnings(), HasSubstr("keep dying"));
    cluster_->network().RepairLinks();
    EXPECT_TRUE(BecomesWhole(2 * kLeaseNs));
  }

  // Returns true if server 3 was a member all the time.
  bool StaysWhileResetEvery(int64_t interval_ns, int64_t for_ns) {
    bool stays = true;
    for (int64_t ns = 0; ns < for_ns; ns += interval_ns) {
      cluster_->network().KillConnectionsOf(3);
      Await(interval_ns, [&] {
        stays &= IsMember(3);
        return false;
      });
    }
    return stays;
  }
};

TEST_F(DyingLinksTest, DeadPathExcludesItsServerUntilTheRepair) {
  for (const int64_t retry_ns : kRetriesNs) {
    ExpectExclusionAndReturn(3, Direction::kIn, LinkFault::kDropAll, retry_ns);
    ExpectExclusionAndReturn(2, Direction::kOut, LinkFault::kDropAll, retry_ns);
    ExpectExclusionAndReturn(1, Direction::kBoth, LinkFault::kDropAll,
                             retry_ns);
  }
}

// The primary sends values only to its mirror, which must not be blamed.
TEST_F(DyingLinksTest, PathThatDropsLargePacketsExcludesItsServer) {
  for (const int64_t retry_ns : kRetriesNs) {
    ExpectExclusionAndReturn(3, Direction::kIn, LinkFault::kDropLarge,
                             retry_ns);
    ExpectExclusionAndReturn(2, Direction::kBoth, LinkFault::kDropLarge,
                             retry_ns);
    ExpectExclusionAndReturn(1, Direction::kOut, LinkFault::kDropLarge,
                             retry_ns);
  }
}

// Backups send nothing large to the primary. Each round begins at another time
// between the routine probes.
TEST_F(DyingLinksTest, PrimaryThatLargePacketsDoNotReachIsExcluded) {
  for (int round = 0; round < 8; ++round) {
    SCOPED_TRACE(round);
    ClusterSetup setup = Usual();
    setup.network.retry_ns = kRetriesNs[round % 3];
    Start(setup, 1);
    ASSERT_EQ(Shard().members(0), 1U);
    Run(round * kLeaseNs / 4);
    FailLinks(cluster_.get(), 1, ServersBeside(1), Direction::kIn,
              LinkFault::kDropLarge);
    Await(2 * kSecond + 4 * kLeaseNs,
          [&] { return Shard().members_size() < 3; });
    EXPECT_FALSE(IsMember(1));
    EXPECT_TRUE(IsMember(2) && IsMember(3));
    cluster_->network().RepairLinks();
    EXPECT_TRUE(BecomesWhole(4 * kLeaseNs));
  }
}

TEST_F(DyingLinksTest, ConnectionsThatWorkOnlyBrieflyAreAFailedLink) {
  Start(Usual());
  EXPECT_FALSE(StaysWhileResetEvery(kLeaseNs / 10, 2 * kLeaseNs));
  EXPECT_THAT(Warnings(), HasSubstr("keep dying"));
  EXPECT_TRUE(BecomesWhole(2 * kLeaseNs));
}

TEST_F(DyingLinksTest, RareResetsAndShortBurstsExcludeNobody) {
  Start(Usual());
  EXPECT_TRUE(StaysWhileResetEvery(kLeaseNs * 6 / 10, 10 * kLeaseNs));
  EXPECT_TRUE(StaysWhileResetEvery(kLeaseNs / 20, kLeaseNs * 8 / 10));
  Run(kLeaseNs);
  EXPECT_EQ(Shard().members_size(), 3);
  EXPECT_EQ(Warnings(), "");
}

TEST_F(DyingLinksTest, ShortOutagesOfAPathExcludeNobody) {
  ClusterSetup setup = Usual();
  setup.network.retry_ns = kRetriesNs[1];
  Start(setup);
  const WritePauses pauses(cluster_.get());
  const auto has_shrunk = [&] { return Shard().members_size() < 3; };
  for (int round = 0; round < 8; ++round) {
    FailLinks(cluster_.get(), 3, {1, 2}, Direction::kBoth, LinkFault::kDropAll);
    Run(kLeaseNs * 6 / 10);
    cluster_->network().RepairLinks();
    EXPECT_GT(Await(kLeaseNs * 7 / 10, has_shrunk), kLeaseNs * 7 / 10);
  }
}

}  // namespace
}  // namespace whale::sim::dying_links_test
