// Members and learners whose disks are slow, or hang.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>

#include "sim/cluster_fixture.h"
#include "sim/link_faults.h"
#include "sim/sim_disk.h"
#include "sim/workload.h"

namespace whale::sim::slow_disk_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr int64_t kLeaseNs = 300 * kMillisecond;
constexpr int64_t kForEverNs = 3600 * kSecond;
constexpr uint32_t kSlots = 48;

class SlowDiskTest : public ClusterTest {
 protected:
  void FormWithDisks(int64_t interval_ns, uint32_t min_replicas = 2,
                     bool fast_failover = true) {
    Form(1, {.shards = 1,
             .segment_bytes = 32 << 10,
             .segment_slots = kSlots,
             .survives = pmem::Survives::kPower,
             .disk_write_ns = 100 * kMicrosecond,
             .disk_interval_ns = interval_ns,
             .network = {.flush_method = fabric::FlushMethod::kNativeFlush},
             .min_replicas = min_replicas,
             .window_bytes = 256 << 10,
             .lease_us = kLeaseNs / kMicrosecond,
             .fast_failover = fast_failover});
    Run(2 * kSecond);
  }
  SimDisk& DiskOf(uint32_t server) {
    return *cluster_->server(server - 1).memory()->disk();
  }
  const proto::StoredShard& Shard() {
    return cluster_->store().state()->shards(0);
  }
};

class HungBackupTest : public SlowDiskTest,
                       public ::testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(FastFailover, HungBackupTest, ::testing::Bool());

TEST_P(HungBackupTest, IsExcluded) {
  for (const int64_t interval_ns : {int64_t{0}, 20 * kMillisecond}) {
    FormWithDisks(interval_ns, /*min_replicas=*/2, GetParam());
    WritePauses pauses(cluster_.get());
    Run(kLeaseNs);
    DiskOf(2).set_delay_ns(kForEverNs);
    Run(2 * kLeaseNs);
    EXPECT_THAT(cluster_->coordinator().Warnings(), HasSubstr("server 2"));
    Run(20 * kLeaseNs);
    EXPECT_LE(pauses.longest_ns(), 6 * kLeaseNs) << interval_ns;
    EXPECT_THAT(Shard().members(), ElementsAre(1, 3)) << interval_ns;
    EXPECT_EQ(Shard().epoch(), 2u) << interval_ns;
  }
}

TEST_F(SlowDiskTest, CommitWaitsForThePrimarysDisk) {
  FormWithDisks(/*interval_ns=*/0);
  ASSERT_TRUE(Put("key", "old").ok());
  DiskOf(1).set_delay_ns(kForEverNs);
  EXPECT_FALSE(Put("key", "new").ok());
}

TEST_F(SlowDiskTest, CommitWaitsForABackupsDisk) {
  FormWithDisks(/*interval_ns=*/0, /*min_replicas=*/3);
  ASSERT_TRUE(Put("key", "old").ok());
  DiskOf(2).set_delay_ns(kForEverNs);
  EXPECT_FALSE(Put("key", "new").ok());
}

TEST_F(SlowDiskTest, EndOfAnEpochIsReportedOnlyOnceTheDiskHasIt) {
  FormWithDisks(/*interval_ns=*/0);
  DiskOf(2).set_delay_ns(kForEverNs);
  cluster_->CrashServer(2, /*power=*/false);
  cluster_->StartServer(2);
  Run(kLeaseNs / 2);
  const auto ended_epoch = [this](uint32_t id) {
    const node::Server& server = *cluster_->server(id - 1).server();
    return server.last_report().shards(0).ended_epoch();
  };
  EXPECT_GT(ended_epoch(1), 1u);
  EXPECT_EQ(ended_epoch(2), 1u);
}

TEST_F(SlowDiskTest, SlowDiskOnlySlowsWritesDown) {
  for (const int64_t interval_ns : {int64_t{0}, 20 * kMillisecond}) {
    FormWithDisks(interval_ns);
    WritePauses pauses(cluster_.get());
    DiskOf(2).set_delay_ns(kLeaseNs);
    Run(30 * kLeaseNs);
    EXPECT_LE(pauses.longest_ns(), 6 * kLeaseNs) << interval_ns;
    EXPECT_EQ(Shard().epoch(), 1u) << interval_ns;
  }
}

TEST_F(SlowDiskTest, ChangesEndIfAVerySlowDiskCannotBeExcluded) {
  FormWithDisks(/*interval_ns=*/0, /*min_replicas=*/3);
  WritePauses pauses(cluster_.get());
  DiskOf(2).set_delay_ns(2 * kLeaseNs);
  // Each change takes 12 s on that disk, and doubles the patience.
  Run(70 * kSecond);
  const uint64_t epoch = Shard().epoch();
  EXPECT_GT(epoch, 1u) << "the disk was never taken for stalled";
  pauses.Reset();
  Run(40 * kSecond);
  EXPECT_EQ(Shard().epoch(), epoch);
  // A put may queue behind some ten writes of that disk.
  EXPECT_LT(pauses.longest_ns(), 30 * kLeaseNs);
  // Unlike after a cut, prompt probes do not end the patience.
  DiskOf(2).set_delay_ns(100 * kMicrosecond);
  Run(3 * kSecond);
  DiskOf(2).set_delay_ns(2 * kLeaseNs);
  Run(20 * kSecond);
  EXPECT_EQ(Shard().epoch(), epoch);
}

// The clients write faster than the learner's disk.
TEST_F(SlowDiskTest, LearnerCopiesAtItsDisksPaceAndCatchesUp) {
  FormWithDisks(20 * kMillisecond);
  cluster_->CrashServer(2, /*power=*/false);
  checkers::History history;
  Workload workload(cluster_.get(),
                    {.clients = 1,
                     .keys = 200,
                     .in_flight = 4,
                     .max_value_bytes = 5000,
                     .think_ns = kMillisecond,
                     .gets = 0,
                     .deletes = 0,
                     .compares = 0,
                     .delete_ifs = 0},
                    &history);
  workload.Start();
  Run(kSecond);
  ASSERT_THAT(Shard().members(), ElementsAre(1, 2));
  cluster_->StartServer(2);
  constexpr int64_t kDelayNs = 30 * kMillisecond;
  DiskOf(3).set_delay_ns(kDelayNs);
  size_t max_groups = 0;
  // If the learner loses its history and restarts once more, the writers are a
  // whole pool ahead by then. They get half of its progress, so it copies two
  // pools. At worst it copies one segment each time that its disk has worked
  // off a queue of 13 groups.
  constexpr int64_t kSegmentNs = 13 * kDelayNs;
  const int64_t end_ns = world_->now_ns() + kSegmentNs * 2 * kSlots;
  while (Shard().members_size() < 3 && world_->now_ns() < end_ns) {
    Run(10 * kMillisecond);
    max_groups = std::max(max_groups, DiskOf(3).waiting_groups());
  }
  EXPECT_THAT(Shard().members(), ElementsAre(1, 2, 3));
  EXPECT_GT(max_groups, 8u) << "the disk was never behind";
  EXPECT_LT(max_groups, 30u);
  EXPECT_EQ(cluster_->Failure(), "");
}

}  // namespace
}  // namespace whale::sim::slow_disk_test
