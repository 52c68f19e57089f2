// Logs that are short after a power loss fetch their ends before the cut is
// stored (protocol, section 8, "Short logs").
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/units.h"
#include "sim/disks/disk_fixture.h"

namespace whale::sim::short_tail_test {
namespace {

constexpr int64_t kForEverNs = 3600 * kSecond;

class ShortTailTest : public DiskTest {
 protected:
  // Leaves all servers without power. The disks of `stalled` are missing
  // writes that the others have, and that were never acknowledged.
  void CutPowerDuringWrites(const ClusterSetup& setup,
                            const std::vector<uint32_t>& stalled,
                            size_t value_bytes) {
    Start(setup);
    ASSERT_THAT(Shard().members(), testing::ElementsAre(1, 2, 3));
    ASSERT_TRUE(Put("key", "acknowledged").ok());
    Run(10 * kMillisecond);
    for (const uint32_t server : stalled)
      DiskOf(server).HangUntil(world_->now_ns() + 100 * kMillisecond);
    const std::string value(value_bytes, 'v');
    for (int i = 0; i < 5; ++i) {
      client_->Submit({.type = OperationType::kPut,
                       .key = Key(i),
                       .value = value,
                       .timeout_ns = 50 * kMillisecond},
                      [](const client::OperationResult& result) {
                        EXPECT_FALSE(result.status.ok());
                      });
    }
    Run(60 * kMillisecond);
    CutPower();
    Run(50 * kMillisecond);
  }
  void CutPower() {
    for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/true);
  }
  // Returns how long it took from the start until the next cut was stored.
  int64_t StartUntilStored() {
    const uint64_t epoch = Shard().epoch();
    const int64_t begin_ns = world_->now_ns();
    for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);
    while (Shard().epoch() == epoch &&
           world_->now_ns() < begin_ns + 20 * kSecond) {
      Run(10 * kMicrosecond);
    }
    EXPECT_GT(Shard().epoch(), epoch);
    return world_->now_ns() - begin_ns;
  }
  void ExpectServes() {
    ASSERT_TRUE(Await(30 * kSecond, [this] { return cluster_->IsWhole(); }))
        << cluster_->coordinator().map()->shards(0).why_not();
    for (const uint32_t server : {1, 2, 3})
      EXPECT_EQ(Get("key", server).value_or("none"), "acknowledged");
    EXPECT_TRUE(Put("next", "write").ok());
  }
};

TEST_F(ShortTailTest, SecondPowerLossMayTakeTheDiskThatHadTheEnd) {
  // The largest values cross the end of a segment, and so follow a pad.
  for (const size_t value_bytes : {10, 3000, 20'000, 400'000}) {
    SCOPED_TRACE(value_bytes);
    ASSERT_NO_FATAL_FAILURE(
        CutPowerDuringWrites(OnDisks(), {2, 3}, value_bytes));
    EXPECT_LT(StartUntilStored(), 100 * kMillisecond);
    EXPECT_GT(Shard().committed(), kMiB + value_bytes);
    CutPower();
    cluster_->server(0).LosePool();
    StartUntilStored();
    ExpectServes();
  }
}

TEST_F(ShortTailTest, SilentSourceIsReplacedByAnother) {
  ClusterSetup setup = OnDisks();
  setup.lease_us = 10'000'000;  // so that the link excludes nobody
  ASSERT_NO_FATAL_FAILURE(CutPowerDuringWrites(setup, {3}, 1000));
  cluster_->network().CutLink(1, 3);
  StartUntilStored();
  EXPECT_THAT(ReportOf(3).failed_tail_sources(), testing::ElementsAre(1));
  EXPECT_EQ(ReportOf(3).announced(), Shard().committed());
  cluster_->network().HealLink(1, 3);
  ExpectServes();
}

TEST_F(ShortTailTest, CutIsStoredWithoutTheEndIfNoSourceReplies) {
  ClusterSetup setup = OnDisks();
  setup.lease_us = 10'000'000;
  ASSERT_NO_FATAL_FAILURE(CutPowerDuringWrites(setup, {2, 3}, 1000));
  cluster_->network().CutLink(1, 3);
  cluster_->network().CutLink(2, 3);
  EXPECT_LT(StartUntilStored(), 3 * kSecond);
  EXPECT_LT(ReportOf(3).announced(), Shard().committed());
  cluster_->network().HealLink(1, 3);
  cluster_->network().HealLink(2, 3);
  ExpectServes();
}

// With an interval, a stalled disk can be behind by a whole window. One round
// trip for each of its records would take 40 s.
TEST_F(ShortTailTest, FullWindowOfSmallRecordsCrossesZonesInBulk) {
  ClusterSetup setup = OnDisks(/*interval_ns=*/100 * kMillisecond);
  setup.window_bytes = 4 * kMiB;
  setup.lease_us = 10'000'000;
  setup.network.min_delay_ns = setup.network.max_delay_ns = 750 * kMicrosecond;
  Start(setup);
  ASSERT_TRUE(Put("key", "acknowledged").ok());
  DiskOf(3).HangUntil(world_->now_ns() + kForEverNs);
  Writer& writer = AddWriter({.value_bytes = 100, .in_flight = 256});
  ASSERT_TRUE(Await(10 * kSecond, [&] {
    return ReportOf(1).lag_bytes() >= setup.window_bytes;
  }));
  writer.Stop();
  cluster_->CrashServer(2, /*power=*/true);
  DiskOf(3).HangUntil(0);
  cluster_->CrashServer(1, /*power=*/true);
  EXPECT_LT(StartUntilStored(), 500 * kMillisecond);
  EXPECT_GT(Shard().committed(), setup.window_bytes);
  EXPECT_GE(ReportOf(3).announced(), Shard().committed());
  ExpectServes();
}

}  // namespace
}  // namespace whale::sim::short_tail_test
