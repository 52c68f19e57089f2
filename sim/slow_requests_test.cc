// Each cause of a delay leaves a line that names it, and a counter.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/base/batch_request.h"
#include "client/base/snapshot_reader.h"
#include "node/base/wait.h"
#include "proto/elements.h"
#include "proto/snapshot.h"
#include "sim/network/network_fixture.h"
#include "whale/scan.h"

namespace whale::sim::slow_requests_test {
namespace {

using node::WaitStage;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::EndsWith;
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

TEST_F(SlowRequestsTest, LearnerWithASlowDiskIsNamed) {
  ClusterSetup setup = WithDisks();
  setup.segment_bytes = 32 << 10;
  setup.segment_slots = 48;
  setup.window_bytes = 256 << 10;
  setup.disk_interval_ns = 20 * kMillisecond;
  Start(setup);
  Kill(3);
  AwaitExclusion(3);
  WriteAtOnce(200, 4000);
  Restart(3);
  DiskOf(3).set_delay_ns(60 * kMillisecond);
  for (int i = 0; i < 2000 && Slow(1, WaitStage::kLearner) == 0; ++i) {
    WriteAtOnce(4, 4000);
  }
  EXPECT_THAT(LinesOf(1),
              Contains(EndsWith("replica at server 3 to catch up (learner)")));
}

// Its NIC acknowledges, but only its thread grants segments.
TEST_F(SlowRequestsTest, PausedBackupGrantsNoSegment) {
  for (const uint32_t backup : {2, 3}) {
    ClusterSetup setup = Usual();
    setup.window_bytes = 4 << 20;
    Begin(setup);
    Pause(backup, kStallNs);
    WriteAtOnce(60, 20'000);
    EXPECT_THAT(LinesOf(1), ElementsAre(EndsWith(absl::StrCat(
                                "segment at server ", backup, " (segment)"))));
  }
}

// The primary learns what is free only from members that have applied its log.
TEST_F(SlowRequestsTest, NearlyFullPoolWaitsForItsFreeSpace) {
  Begin();
  int keys = 0;
  while (Write(absl::StrCat("filler", keys), 20'000)) ++keys;
  for (int i = 0; i < 4; ++i) {
    const std::string key = absl::StrCat("filler", i);
    ASSERT_TRUE(Call({.type = OperationType::kDelete, .key = key}).status.ok());
  }
  Run(11 * kSecond);
  const size_t lines = LinesOf(1).size();
  Pause(3, kStallNs);
  while (Write(absl::StrCat("filler", keys), 20'000)) ++keys;
  ASSERT_EQ(LinesOf(1).size(), lines + 1);
  EXPECT_THAT(LinesOf(1).back(), EndsWith("in the pool of server 1 (space)"));
}

// Each loss doubles the time for which other writers leave the key alone.
TEST_F(SlowRequestsTest, PutWaitsForTheLoserOfAConflict) {
  Begin();
  const client::Operation put{.type = OperationType::kPut,
                              .key = "set",
                              .value = "s\1m",
                              .typed = true};
  ASSERT_TRUE(Call(put).status.ok());
  auto other = cluster_->AddClient();
  for (int loss = 0; loss < 4; ++loss) {
    ASSERT_TRUE(
        absl::IsFailedPrecondition(Call({.type = OperationType::kDeleteIf,
                                         .key = "set",
                                         .expected_version = 1})
                                       .status));
    std::swap(client_, other);
    const int64_t begin_ns = world_->now_ns();
    ASSERT_TRUE(Call(put).status.ok());
    Run(world_->now_ns() - begin_ns + 10 * kMillisecond);
    std::swap(client_, other);
  }
  EXPECT_THAT(LinesOf(1), ElementsAre(EndsWith("on the same key (conflict)")));
  EXPECT_EQ(Slow(1, WaitStage::kConflict), AllSlow(1));
}

// The value does not pass the paused mirror, so the tail reads the primary's.
TEST_F(SlowRequestsTest, ReadAtTheTailWaitsForThePrimary) {
  Begin();
  const client::Operation get{
      .key = "key", .read_level = client::ReadLevel::kStale, .replica = 3};
  ASSERT_TRUE(absl::IsNotFound(Call(get).status));
  Pause(2, 3 * kStallNs);
  ASSERT_TRUE(Write("key", 16'000));
  Run(100 * kMillisecond);
  Silence(3);
  EXPECT_EQ(Call(get).value.size(), 16'000U);
  EXPECT_THAT(LinesOf(3),
              ElementsAre(AllOf(HasSubstr("a read of shard 0 took 7"),
                                EndsWith("the primary, server 1 (primary)"))));
}

TEST_F(SlowRequestsTest, BatchOfOnlyConditionsWaitsForTheWriteThatItSees) {
  Begin(WithDisks());
  const uint64_t timed_writes = CountersOf(1).write_times.count();
  HangDisk(1, kStallNs);
  client_->Submit({.type = OperationType::kPut, .key = "key", .value = "v"},
                  [](const client::OperationResult&) {});
  Run(10 * kMillisecond);
  client::BatchRequest batch;
  batch.IfVersion("key", 0);
  client_->core()->SubmitBatch(batch, /*full_durability=*/false, 5 * kSecond,
                               [](const client::OperationResult&) {});
  client_->Wake();
  Run(2 * kStallNs);
  EXPECT_EQ(Slow(1, WaitStage::kDisk), 2U);
  EXPECT_EQ(CountersOf(1).write_times.count(), timed_writes + 1);
}

enum class Read : uint8_t { kGet, kSelect, kList, kScan, kSnapshot };

class SlowReadsTest : public SlowRequestsTest {
 protected:
  // Of the key "key", or of all keys.
  void StartRead(Read read) {
    ++unfinished_;
    const auto done = [this](const auto& /*result*/) { --unfinished_; };
    switch (read) {
      case Read::kGet:
        return client_->Submit({.key = "key", .replica = 1}, done);
      case Read::kSelect:
        return client_->Submit(
            {.type = OperationType::kSelect, .key = "key", .value = "\1m"},
            done);
      case Read::kList:
        return client_->Submit({.type = OperationType::kList}, done);
      case Read::kScan:
        client_->core()->Scan({.limit = 10}, 5 * kSecond, done);
        break;
      case Read::kSnapshot:
        client_->core()->SubmitSnapshot({.flags = wire::kOfPrefix, .shards = 1},
                                        5 * kSecond, done);
        break;
    }
    client_->Wake();
  }
  void AwaitReads() {
    Await(10 * kSecond, [this] { return unfinished_ == 0; });
    ASSERT_EQ(unfinished_, 0);
  }

  int unfinished_ = 0;
};

// A key is absent only once a record with a later time is committed.
TEST_F(SlowReadsTest, ReadOfAnExpiredKeyWaitsForTheDisk) {
  for (const Read read :
       {Read::kGet, Read::kList, Read::kScan, Read::kSnapshot}) {
    SCOPED_TRACE(static_cast<int>(read));
    ClusterSetup setup = WithDisks();
    setup.primary_reads = true;
    Begin(setup);
    StartRead(read);
    AwaitReads();
    PutAll({"key"}, "value", /*lifetime_ms=*/20);
    HangDisk(1, kStallNs);
    Run(40 * kMillisecond);
    StartRead(read);
    AwaitReads();
    EXPECT_THAT(LinesOf(1),
                Contains(AllOf(HasSubstr("a read of shard 0 took 6"),
                               EndsWith("the disk of server 1 (disk)"))));
    EXPECT_EQ(AllSlow(1), 1U);
  }
}

TEST_F(SlowReadsTest, ListThatAFailoverEndsNamesTheLostMember) {
  Start(Usual());
  PutAll({"key"}, "value", /*lifetime_ms=*/20);
  Unplug(3);
  Run(21 * kMillisecond);
  StartRead(Read::kList);
  AwaitReads();
  EXPECT_THAT(LinesOf(1), Contains(AllOf(HasSubstr("a read of shard 0"),
                                         HasSubstr("server 3"))));
}

// A turn serves only some of these reads, and each turn takes 60 ms.
TEST_F(SlowReadsTest, CostlyReadsWaitForLaterTurns) {
  for (const Read read :
       {Read::kGet, Read::kSelect, Read::kList, Read::kSnapshot}) {
    SCOPED_TRACE(static_cast<int>(read));
    ClusterSetup setup = Usual();
    setup.segment_bytes = 1 << 20;
    setup.has_one_kernel = true;
    setup.reads = ReadPolicy::kLeased;
    Begin(setup);
    std::string set = "s";
    wire::AppendSized(std::string(300'000, 'm'), &set);
    ASSERT_TRUE(Call({.type = OperationType::kPut,
                      .key = "key",
                      .value = set,
                      .typed = true})
                    .status.ok());
    StartRead(read);
    AwaitReads();
    ServerOf(1).SetSlowness(60'000);
    Pause(1, 2 * kMillisecond);  // so that one turn takes all requests
    for (int i = 0; i < 48; ++i) StartRead(read);
    AwaitReads();
    EXPECT_THAT(LinesOf(1), Contains(AllOf(HasSubstr("a read of shard 0"),
                                           HasSubstr("thread of server 1"))));
    EXPECT_EQ(Slow(1, WaitStage::kCpu), AllSlow(1));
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
