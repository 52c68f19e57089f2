// Each cause of a delay leaves a line that names it, and a counter.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/base/wait.h"
#include "sim/network/network_fixture.h"

namespace whale::sim::slow_requests_test {
namespace {

using node::WaitStage;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

constexpr int64_t kStallNs = 700 * kMillisecond;

class SlowRequestsTest : public NetworkTest {
 protected:
  // No member is excluded for a stall.
  void Begin(ClusterSetup setup = Usual()) {
    setup.fast_failover = false;
    setup.lease_us = 10 * kSecond / kMicrosecond;
    Start(setup);
    ASSERT_TRUE(Write("secret key", 10));
    Run(100 * kMillisecond);
  }
  bool Write(const std::string& key, size_t bytes, bool replicated = false) {
    const std::string value(bytes, 'v');
    return Call({.type = OperationType::kPut,
                 .key = key,
                 .value = value,
                 .full_durability = replicated})
        .status.ok();
  }
  void WriteAtOnce(int count, size_t bytes) {
    const std::string value(bytes, 'v');
    int written = 0;
    for (int i = 0; i < count; ++i) {
      client_->Submit({.type = OperationType::kPut,
                       .key = absl::StrCat("key", i),
                       .value = value,
                       .timeout_ns = 20 * kSecond},
                      [&written](const client::OperationResult& result) {
                        written += result.status.ok() ? 1 : 0;
                      });
    }
    Await(30 * kSecond, [&] { return written == count; });
    ASSERT_EQ(written, count);
  }
  // Over TCP, a paused server acknowledges nothing. A simulated NIC continues
  // while its process is paused, so the links stall instead.
  void Silence(uint32_t server, int64_t for_ns = kStallNs) {
    Cut(server, ServersBeside(server));
    world_->At(world_->now_ns() + for_ns, [this] { PlugAll(); });
  }

  const std::vector<std::string>& LinesOf(uint32_t server) {
    return ServerOf(server).slow_lines();
  }
  uint64_t Slow(uint32_t server, WaitStage stage) {
    return CountersOf(server).slow_requests[static_cast<size_t>(stage)];
  }
  uint64_t AllSlow(uint32_t server) {
    const auto& counts = CountersOf(server).slow_requests;
    return std::reduce(counts.begin(), counts.end());
  }
};

TEST_F(SlowRequestsTest, QuickRequestsAndIdleTimesLeaveNothing) {
  Begin(WithDisks());
  WriteAtOnce(200, 4000);
  Silence(2, 50 * kMillisecond);
  ASSERT_TRUE(Write("key", 10));
  Run(30 * kSecond);
  for (const uint32_t server : {1, 2, 3}) {
    EXPECT_THAT(LinesOf(server), IsEmpty());
    EXPECT_EQ(AllSlow(server), 0U);
  }
}

TEST_F(SlowRequestsTest, SilentBackupIsNamedWithoutTheKey) {
  for (const uint32_t backup : {2, 3}) {
    for (const size_t bytes : {10, 100'000}) {
      Begin();
      Silence(backup);
      ASSERT_TRUE(Write("secret key", bytes));
      EXPECT_THAT(LinesOf(1),
                  ElementsAre(ContainsRegex(absl::StrCat(
                      "^slow request: a write of shard 0 took 7.. ms, and "
                      "waited longest for an acknowledgement from server ",
                      backup, " .commit.$"))));
      EXPECT_EQ(Slow(1, WaitStage::kCommit), 1U);
      EXPECT_EQ(AllSlow(1), 1U);
    }
  }
}

TEST_F(SlowRequestsTest, FirstWriteOfAClientWaitsForItsSession) {
  Begin();
  client_ = cluster_->AddClient();
  Silence(3);
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("server 3 (commit)")));
}

TEST_F(SlowRequestsTest, WriteThatAFailoverEndsNamesTheLostMember) {
  Start(Usual());
  ASSERT_TRUE(Write("key", 10));
  Unplug(3);
  ASSERT_TRUE(Write("key", 10));
  ASSERT_FALSE(IsMember(3));
  EXPECT_THAT(LinesOf(1), Contains(HasSubstr("server 3 (commit)")));
}

TEST_F(SlowRequestsTest, WritesBehindASilentBackupDoNotBlamePacing) {
  Begin();
  Silence(2);
  WriteAtOnce(12, 50'000);
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("server 2 (commit)")));
  EXPECT_EQ(Slow(1, WaitStage::kCommit), 12U);
}

TEST_F(SlowRequestsTest, SlowDiskOfThePrimary) {
  Begin(WithDisks());
  HangDisk(1, kStallNs);
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1), Contains(HasSubstr("the disk of server 1 (disk)")));
  EXPECT_EQ(Slow(1, WaitStage::kDisk), 1U);
  EXPECT_EQ(AllSlow(1), 1U);
}

TEST_F(SlowRequestsTest, SlowDiskOfABackupIsInBothLogs) {
  ClusterSetup setup = WithDisks();
  setup.syncs_majority = false;
  Begin(setup);
  HangDisk(3, kStallNs);
  ASSERT_TRUE(Write("key", 10));
  Run(kSecond);
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("server 3 (commit)")));
  EXPECT_THAT(LinesOf(2), IsEmpty());
  EXPECT_THAT(LinesOf(3),
              ElementsAre(ContainsRegex(
                  "^slow disk: a sync .* about [67].. ms .disk.$")));
}

TEST_F(SlowRequestsTest, TwoSlowDisksUnderMajoritySyncs) {
  ClusterSetup setup = WithDisks();
  setup.syncs_majority = true;
  Begin(setup);
  HangDisk(2, kStallNs);
  HangDisk(3, 2 * kStallNs);
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("disk of server 2 (disk)")));
}

// Its NIC acknowledges the metadata, but it takes no values from the chain.
TEST_F(SlowRequestsTest, PausedTailFillsTheWindow) {
  ClusterSetup setup = Usual();
  setup.window_bytes = 128 << 10;
  Begin(setup);
  Pause(3, kStallNs);
  WriteAtOnce(20, 16'000);
  EXPECT_THAT(
      LinesOf(1),
      ElementsAre(HasSubstr("server 3 to store earlier writes (window)")));
  EXPECT_GT(Slow(1, WaitStage::kWindow), 0U);
  EXPECT_EQ(Slow(1, WaitStage::kWindow), AllSlow(1));
  Run(kSecond);
  EXPECT_THAT(LinesOf(3), ElementsAre(HasSubstr("slow server: the thread")));
}

TEST_F(SlowRequestsTest, ReplicatedWriteWaitsForAPausedTail) {
  Begin();
  Pause(3, kStallNs);
  ASSERT_TRUE(Write("key", 16'000, /*replicated=*/true));
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("at server 3 (replicas)")));
}

TEST_F(SlowRequestsTest, WaitReplicatedWaitsForAPausedTail) {
  Begin();
  Pause(3, kStallNs);
  ASSERT_TRUE(Write("key", 16'000));
  ASSERT_THAT(LinesOf(1), IsEmpty());
  ASSERT_TRUE(Call({.type = OperationType::kWaitReplicated}).status.ok());
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("at server 3 (replicas)")));
}

TEST_F(SlowRequestsTest, RequestArrivesAtAPausedPrimary) {
  Begin();
  Pause(1, kStallNs);
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1),
              Contains(HasSubstr("longest for the thread of server 1")));
  EXPECT_EQ(Slow(1, WaitStage::kCpu), 1U);
}

TEST_F(SlowRequestsTest, PrimaryThatPausesDuringACommitBlamesNoBackup) {
  Begin();
  Silence(2, kStallNs + 50 * kMillisecond);
  world_->At(world_->now_ns() + 20 * kMillisecond,
             [this] { Pause(1, kStallNs); });
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1),
              Contains(HasSubstr("longest for the thread of server 1")));
  EXPECT_EQ(Slow(1, WaitStage::kCpu), 1U);
  EXPECT_EQ(AllSlow(1), 1U);
}

TEST_F(SlowRequestsTest, SlowLinkOfABackupOrOfThePrimary) {
  Begin();
  SetRoundTrip(2, /*ms=*/150);
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("server 2 (commit)")));
  Begin();
  SetRoundTrip(1, /*ms=*/150);
  ASSERT_TRUE(Write("key", 10));
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("all other members (commit)")));
}

TEST_F(SlowRequestsTest, SlowLinkOfAClientWithALargeValue) {
  Begin();
  SetRoundTrip(client_->node(), /*ms=*/300);
  ASSERT_TRUE(Write("key", 100'000));
  EXPECT_THAT(LinesOf(1), ElementsAre(HasSubstr("from the client (value)")));
}

TEST_F(SlowRequestsTest, ConfirmationOfAReadNamesTheSilentMember) {
  ClusterSetup setup = Usual();
  setup.reads = ReadPolicy::kConfirmed;
  for (const uint32_t backup : {2, 3}) {
    Begin(setup);
    Silence(backup);
    ASSERT_TRUE(
        Call({.type = OperationType::kGet, .key = "secret key", .replica = 1})
            .status.ok());
    EXPECT_THAT(
        LinesOf(1),
        ElementsAre(AllOf(
            HasSubstr("a read of shard 0 took 7"),
            HasSubstr(absl::StrCat(backup, " to confirm the epoch (lease)")))));
    EXPECT_EQ(Slow(1, WaitStage::kLease), 1U);
  }
}

TEST_F(SlowRequestsTest, StatusNamesACauseOnlyWhileItRecurs) {
  Begin();
  for (int stall = 0; stall < 3; ++stall) {
    EXPECT_THAT(Warnings(), Not(HasSubstr("repeatedly slow")));
    Silence(2, 300 * kMillisecond);
    WriteAtOnce(5, 10);
    Run(3 * kSecond);
  }
  EXPECT_THAT(Warnings(),
              HasSubstr("requests at server 1 are repeatedly slow: 15 have "
                        "taken over 100 ms, and waited longest for an "
                        "acknowledgement from server 2 (commit)"));
  EXPECT_EQ(LinesOf(1).size(), 1U);
  Run(62 * kSecond);
  EXPECT_EQ(Warnings(), "");
}

}  // namespace
}  // namespace whale::sim::slow_requests_test
