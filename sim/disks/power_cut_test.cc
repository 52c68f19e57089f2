// Power cuts while copies are not published, and what the checker of lost
// writes allows.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "common/units.h"
#include "sim/disks/disk_fixture.h"
#include "tests/support/test_size.h"

namespace whale::sim::power_cut_test {
namespace {

class PowerCutTest : public DiskTest {
 protected:
  static ClusterSetup Small(ClusterSetup setup) {
    setup.segment_bytes = 256 * kKiB;
    setup.segment_slots = 10;
    setup.window_bytes = 512 * kKiB;
    setup.value_buffer_bytes = kMiB;
    return setup;
  }
  void CutPower() {
    const size_t servers = cluster_->server_count();
    for (size_t i = 0; i < servers; ++i)
      cluster_->CrashServer(i, /*power=*/true);
    for (size_t i = 0; i < servers; ++i) cluster_->StartServer(i);
    AwaitWhole();
  }
  void AwaitWhole() {
    Run(100 * kMillisecond);
    ASSERT_TRUE(Await(20 * kSecond, [this] { return cluster_->IsWhole(); }));
  }
  void ExpectAllKeysAt(uint32_t server) {
    for (uint64_t i = 0; i < keys_; ++i) {
      const absl::StatusOr<std::string> value = Get(Key(i), server);
      ASSERT_EQ(value.status(), absl::OkStatus()) << Key(i);
      ASSERT_TRUE(*value == value_) << Key(i);
    }
  }

  // Returns in the middle of a put, as soon as `is_reached`.
  template <typename Predicate>
  void OverwriteUntil(Predicate is_reached) {
    const int64_t end_ns = world_->now_ns() + kSecond;
    while (!is_reached()) {
      if (!std::exchange(has_put_, true)) {
        client_->Submit(
            {.type = OperationType::kPut,
             .key = Key(random_.Below(keys_)),
             .value = value_},
            [this](const client::OperationResult&) { has_put_ = false; });
      }
      ASSERT_TRUE(world_->RunOne(end_ns)) << "nothing is cleaned";
    }
  }

  // There is one server, so no other can make up for what it loses. Cuts come
  // while copies are written, and at each step of publishing them.
  void CutWhileCleaning(ClusterSetup setup) {
    setup.servers = 1;
    setup.mirrors = 0;
    Start(Small(setup));
    Fill(250, 4000);
    Run(kSecond);
    for (int round = 0; round < SampleOrFull(40, 400); ++round) {
      OverwriteUntil([this] {
        return DiskOf(1).BacklogBytes(pmem::Background::kCleaning) > 0;
      });
      if (round % 4 != 0) {
        OverwriteUntil([this] { return DiskOf(1).waiting_groups() > 2; });
      }
      Run(round % 40 * 8 * kMicrosecond);
      ASSERT_NO_FATAL_FAILURE(CutPower()) << round;
      ASSERT_NO_FATAL_FAILURE(ExpectAllKeysAt(0)) << round;
    }
  }

  bool has_put_ = false;
};

TEST_F(PowerCutTest, CleanerLosesNoKey) { CutWhileCleaning(OnDisks()); }

TEST_F(PowerCutTest, CleanerLosesNoKeyWhereTheDiskLags) {
  CutWhileCleaning(OnDisks(20 * kMillisecond));
}

TEST_F(PowerCutTest, RefilledMemberHasAllKeys) {
  ClusterSetup setup = Small(OnDisks());
  setup.segment_slots = 24;
  Start(setup);
  Fill(100, 4000);
  for (int i = 0; i < 6; ++i) CycleThroughPools();
  cluster_->CrashServer(2, /*power=*/true);
  cluster_->server(2).LosePool();
  cluster_->StartServer(2);
  AwaitWhole();
  CutPower();
  ExpectAllKeysAt(3);
}

TEST_F(PowerCutTest, CheckerExcusesNoEndlessBacklog) {
  Start(Small(OnDisks(20 * kMillisecond)));
  for (const uint32_t server : {1, 2, 3}) DiskOf(server).set_delay_ns(kSecond);
  ASSERT_EQ(Put("key", "value"), absl::OkStatus());
  const int64_t acknowledged_ns = world_->now_ns();
  Run(100 * kMillisecond);
  CutPower();
  ASSERT_EQ(cluster_->power_losses().size(), 1U);
  EXPECT_GT(cluster_->power_losses()[0].lost.since, acknowledged_ns);
}

}  // namespace
}  // namespace whale::sim::power_cut_test
