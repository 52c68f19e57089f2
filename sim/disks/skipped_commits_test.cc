// `--syncs majority`: a server returns with a committed write that the shard
// has continued without (protocol, section 8, "Kept logs").
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "common/units.h"
#include "control/core/state/loss_mark.h"
#include "control/core/state/policy.h"
#include "sim/disks/disk_fixture.h"
#include "sim/pool_faults.h"

namespace whale::sim::skipped_commits_test {
namespace {

using ::testing::HasSubstr;

class LaggingDiskTest : public DiskTest {
 protected:
  void SetUp() override {
    ClusterSetup setup = OnDisks();
    setup.syncs_majority = true;
    setup.segment_bytes = 256 * kKiB;
    setup.window_bytes = kMiB;
    Start(setup);
    ASSERT_TRUE(Put("first", "opens the session").ok());
    Run(10 * kMillisecond);
    Stall(3);
    lost_version_ = Do(OperationType::kPut, "lost", "only at 1").version;
  }
  // The cluster's checkers know only one history.
  void TearDown() override {}

  void Stall(uint32_t id) { DiskOf(id).HangUntil(world_->now_ns() + kSecond); }
  void CutPower() {
    cluster_->coordinator().Crash();
    for (size_t i = 0; i < cluster_->server_count(); ++i) {
      cluster_->CrashServer(i, /*power=*/true);
    }
    Run(10 * kMillisecond);
    cluster_->coordinator().Start();
  }
  void PowerOn(const std::vector<uint32_t>& servers) {
    for (const uint32_t id : servers) cluster_->StartServer(id - 1);
    Run(8 * kSecond);
    client_ = cluster_->AddClient();
  }
  absl::Status Choose(uint32_t server, bool confirm = true) {
    proto::ChooseBranchRequest request;
    request.set_server_id(server);
    request.set_confirm(confirm);
    const absl::Status status =
        cluster_->coordinator().ChooseBranch(request).status();
    Run(15 * kSecond);
    return status;
  }
  uint64_t LossMark() {
    return control::LossMarkOf(*cluster_->store().state());
  }
  void ExpectServesBesideKeptPool() {
    EXPECT_EQ(Get("new").value_or("absent"), "write");
    EXPECT_THAT(cluster_->coordinator().Warnings(),
                HasSubstr("server 1 has acknowledged writes"));
    EXPECT_LT(ReportOf(1).epoch(), Shard().epoch());
    EXPECT_GT(ReportOf(1).announced(), lost_version_);
  }

  uint64_t lost_version_ = 0;
};

// The write is corrupt in the last sync of server 2.
class SkippedCommitsTest : public LaggingDiskTest {
 protected:
  void SetUp() override {
    LaggingDiskTest::SetUp();
    SimMemory& memory = *cluster_->server(1).memory();
    std::vector<std::byte> corrupt(memory.base(),
                                   memory.base() + memory.length_bytes());
    const StoredRecord last =
        RecordsOfRun(cluster_->server(1), ShardId(0)).back();
    corrupt[last.offset + last.checked_bytes - 1] ^= std::byte{1};
    // With the next sync, the primary's disk learns of that commit.
    Stall(2);
    EXPECT_FALSE(Put("later", "reaches only one disk").ok());
    CutPower();
    memory.Replace(corrupt);
    PowerOn({2, 3});
    ASSERT_GT(Do(OperationType::kPut, "new", "write").version, lost_version_);
    ASSERT_EQ(LossMark(), 0U);
    PowerOn({1});
  }
};

TEST_F(LaggingDiskTest, ConsentToALossOverwritesNoPoolThatHasTheWrite) {
  ASSERT_TRUE(Put("later", "passes the lagging disk too").ok());
  CutPower();
  PowerOn({3});
  proto::SetPolicyRequest consent;
  consent.add_fields("min_replicas");
  consent.mutable_policy()->set_min_replicas(1);
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanPolicy(consent, state);
  }));
  PowerOn({});
  ASSERT_TRUE(absl::IsNotFound(Get("later").status()));
  PowerOn({1, 2});
  EXPECT_EQ(Shard().kept_logs_size(), 2);
  for (const uint32_t id : {1, 2}) {
    EXPECT_LT(ReportOf(id).epoch(), Shard().epoch());
    EXPECT_GT(ReportOf(id).announced(), lost_version_);
  }
}

TEST_F(SkippedCommitsTest, ShardServesAndNamesTheLossOnce) {
  ExpectServesBesideKeptPool();
  const uint64_t mark = LossMark();
  EXPECT_GT(mark, 0U);
  ASSERT_EQ(Choose(2, /*confirm=*/false), absl::OkStatus());
  CutPower();
  PowerOn({1, 2, 3});
  ExpectServesBesideKeptPool();

  ASSERT_EQ(Choose(2), absl::OkStatus());
  EXPECT_EQ(Shard().members_size(), 3);
  ASSERT_EQ(Shard().lost_size(), 1);
  EXPECT_LE(Shard().lost(0).begin(), lost_version_);
  EXPECT_GT(Shard().lost(0).end(), lost_version_);
  EXPECT_EQ(LossMark(), mark);
  EXPECT_TRUE(absl::IsNotFound(Get("lost", 1).status()));
  EXPECT_EQ(Get("new", 1).value_or("absent"), "write");
}

TEST_F(SkippedCommitsTest, BranchOfTheKeptPoolIsChosenInTwoSteps) {
  ASSERT_EQ(Choose(1), absl::OkStatus());
  EXPECT_THAT(cluster_->coordinator().Warnings(), HasSubstr("has forked"));
  ASSERT_EQ(Choose(1), absl::OkStatus());
  client_ = cluster_->AddClient();
  EXPECT_EQ(Get("lost").value_or("absent"), "only at 1");
  EXPECT_EQ(Shard().members_size(), 3);
}

}  // namespace
}  // namespace whale::sim::skipped_commits_test
