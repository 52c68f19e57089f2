// Records become corrupt in stopped and in running replicas (protocol, section
// 8, "Repair" and "Scrubbing").
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "sim/cluster_fixture.h"
#include "sim/operator.h"
#include "sim/pool_faults.h"

namespace whale::sim::repair_test {
namespace {

constexpr ShardId kShard{0};
constexpr size_t kKeys = 20;

class RepairTest : public ClusterTest {
 protected:
  RepairTest() {
    ClusterSetup setup;
    setup.shards = 1;
    setup.survives = pmem::Survives::kPower;
    setup.network.flush_method = fabric::FlushMethod::kNativeFlush;
    Form(1, setup);
    for (size_t i = 0; i < kKeys; ++i) {
      EXPECT_TRUE(Put(std::to_string(i), ValueOf(i)).ok());
    }
    Run(2 * kSecond);
    for (size_t i = 0; i < 3; ++i) {
      runs_.push_back(RecordsOfRun(cluster_->server(i), kShard));
    }
  }

  // Some values take several messages.
  static std::string ValueOf(size_t key) {
    return std::string(key % 2 == 0 ? 30'000 : 50,
                       static_cast<char>('a' + key));
  }
  void CrashAll() {
    for (size_t i = 0; i < 3; ++i) cluster_->CrashServer(i, /*power=*/true);
  }
  void StartAll() {
    for (size_t i = 0; i < 3; ++i) cluster_->StartServer(i);
    Run(3 * kSecond);
  }
  // Zeros take the place of the records [first, last] of one segment.
  void Wipe(size_t server, size_t first, size_t last) {
    const std::vector<StoredRecord>& run = runs_[server];
    std::byte* base = cluster_->server(server).memory()->base();
    std::fill(base + run[first].offset,
              base + run[last].offset + run[last].checked_bytes, std::byte{0});
    cluster_->server(server).ExpectDamage(kShard.value());
  }
  void ExpectAllKeysEverywhere() {
    ASSERT_TRUE(cluster_->IsWhole()) << cluster_->coordinator().Warnings();
    for (uint32_t server = 1; server <= 3; ++server) {
      for (size_t i = 0; i < kKeys; ++i) {
        EXPECT_TRUE(Get(std::to_string(i), server).value_or("") == ValueOf(i))
            << "key " << i << " at server " << server;
      }
    }
    EXPECT_EQ(cluster_->Failure(), "");
  }

  std::vector<std::vector<StoredRecord>> runs_;  // by server
};

TEST_F(RepairTest, ShardServesWhatAnyReplicaHas) {
  const size_t last = runs_[0].size() - 1;
  CrashAll();
  Wipe(0, 2, 6);
  Wipe(1, 5, 8);
  Wipe(2, 7, 10);
  Wipe(0, last, last);
  Wipe(2, last - 1, last);
  StartAll();
  ExpectAllKeysEverywhere();
}

TEST_F(RepairTest, RecordThatNoReplicaHasIsNotForgottenByRestarts) {
  const size_t last = runs_[0].size() - 1;
  for (int restarts = 0; restarts < 2; ++restarts) {
    CrashAll();
    cluster_->coordinator().Crash();
    cluster_->coordinator().Start();
    for (size_t i = 0; i < 3; ++i) Wipe(i, last, last);
    StartAll();
    EXPECT_THAT(cluster_->coordinator().map()->shards(0).why_not(),
                testing::HasSubstr("whale dump --pool"));
  }
}

TEST_F(RepairTest, ScrubberFindsCorruptMemoryAndTheReplicaIsReplaced) {
  cluster_->server(1).RotRecord(kShard.value(), runs_[1][4].lsn);
  Run(15 * kSecond);
  EXPECT_EQ(cluster_->server(1).server()->counters().damaged_records, 1u);
  ExpectAllKeysEverywhere();
}

// Of two replicas, only one with an old pool has returned.
class OldPoolTest : public ClusterTest {
 protected:
  void SetUp() override {
    ClusterSetup setup;
    setup.shards = 1;
    setup.servers = 2;
    setup.min_replicas = 1;
    Form(1, setup);
    ASSERT_TRUE(Put("key", "old").ok());
    SimMemory& memory = *cluster_->server(0).memory();
    const std::vector<std::byte> old(memory.base(),
                                     memory.base() + memory.length_bytes());
    ASSERT_TRUE(Put("key", "new").ok());
    Run(2 * kSecond);
    cluster_->coordinator().Crash();
    for (size_t i = 0; i < 2; ++i) cluster_->CrashServer(i, /*power=*/false);
    memory.Replace(old);
    cluster_->coordinator().Start();
    cluster_->StartServer(0);
    Run(5 * kSecond);
  }
  void ExpectOnceBothAreBack(const std::string& value, bool has_lost) {
    cluster_->StartServer(1);
    Run(5 * kSecond);
    proto::ChooseBranchRequest keep;
    keep.set_server_id(1);
    keep.set_confirm(true);
    EXPECT_EQ(cluster_->coordinator().ChooseBranch(keep).ok(), has_lost);
    Run(5 * kSecond);
    ASSERT_TRUE(cluster_->IsWhole()) << cluster_->coordinator().Warnings();
    for (uint32_t server = 1; server <= 2; ++server) {
      EXPECT_EQ(Get("key", server).value_or(""), value);
    }
    EXPECT_EQ(cluster_->coordinator().map()->shards(0).lost_epoch() != 0,
              has_lost);
  }
};

TEST_F(OldPoolTest, WaitsForTheOtherReplica) {
  EXPECT_FALSE(Get("key").ok());
  ExpectOnceBothAreBack("new", /*has_lost=*/false);
}

TEST_F(OldPoolTest, ReturningReplicaGivesUpCommittedRecordsThatWereCut) {
  Operator(cluster_.get(), /*seed=*/1).ConsentToLoneSources();
  Run(kSecond);
  ASSERT_TRUE(Put("else", std::string(500, 'x')).ok());
  ExpectOnceBothAreBack("old", /*has_lost=*/true);
}

}  // namespace
}  // namespace whale::sim::repair_test
