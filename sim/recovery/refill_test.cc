// Refills and recoveries meet further faults.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/recovery/recovery_fixture.h"

namespace whale::sim::refill_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

constexpr uint64_t kKeys = 200;

class RefillFaultsTest : public RecoveryTest {
 protected:
  void TearDown() override { EXPECT_EQ(cluster_->Failure(), ""); }
  // Copies take about twelve seconds from now on.
  void WriteKeysAndSlowDown() {
    Write(kKeys);
    SetCopyRate(64 << 10);
    Run(2 * kSecond);
  }
};

TEST_F(RefillFaultsTest, ShardThatIsRefilledIsNotDeclaredLost) {
  ClusterSetup setup = FourServers();
  setup.segment_slots *= 2;
  StartOn({{1, 2, 3}, {1, 2, 3}, {1, 2, 4}}, setup);
  Write(2 * kKeys);
  SetCopyRate(64 << 10);
  Run(2 * kSecond);
  Kill(3);
  RestartEmpty(1);
  RestartEmpty(2);
  Run(4 * kSecond);
  EXPECT_THAT(AdviceIn(Warnings()),
              ElementsAre("declare-lost 0,1 --discard-remains"));
  EXPECT_THAT(Status().without_complete_pool(), ElementsAre(0, 1));
  EXPECT_FALSE(IsActive(2));
  EXPECT_FALSE(Admin("declare-lost 2 --discard-remains"));
  // The shards that wait do not hold it up.
  Run(30 * kSecond);
  EXPECT_TRUE(IsActive(2)) << Warnings();
}

TEST_F(RefillFaultsTest, HalfRefilledPoolIsNoReplica) {
  StartOn({{1, 2, 3}});
  Unplug(1);
  WriteKeysAndSlowDown();
  RestartEmpty(3);
  Run(6 * kSecond);
  ASSERT_THAT(WhyNot(), HasSubstr("has copied"));
  cluster_->coordinator().Crash();
  Kill(2);
  Kill(3);
  cluster_->store().PutBack(std::nullopt);
  PlugAll();
  StartAndWait({3});
  EXPECT_THAT(cluster_->coordinator().Recover({}).value().lossy_shards(),
              ElementsAre(0));
}

// No repair helps a pool from an earlier epoch.
TEST_F(RefillFaultsTest, MemberWithAnUnusablePoolStopsNoRefill) {
  for (const uint32_t target : {1, 3}) {
    StartOn({{1, 2, 3}});
    CopyPool(1);
    Kill(3);
    WriteKeysAndSlowDown();
    Kill(1);
    PutPoolBack(1);
    StartAndWait({1, target});
    EXPECT_THAT(AdviceIn(Warnings()), IsEmpty());
    ASSERT_TRUE(Serves()) << Warnings();
    EXPECT_THAT(Shard().members(), UnorderedElementsAre(2, target));
    ExpectKeysAt(target, kKeys);
  }
}

TEST_F(RefillFaultsTest, SpareServerIsAdvisedAndTaken) {
  StartOn({{1, 2, 3}});
  proto::Policy policy;
  policy.set_replace_after_us(5'000'000);
  ASSERT_TRUE(SetPolicy("replace_after_us", policy));
  Write(kKeys);
  Kill(1);
  Kill(3);
  Run(4 * kSecond);
  EXPECT_THAT(AdviceIn(Warnings()), ElementsAre("move-shard 0 1 4"));
  ASSERT_TRUE(Serves(4 * kSecond)) << Warnings();
  ExpectKeysAt(4, kKeys);
}

TEST_F(RefillFaultsTest, RecoveredStoreForbidsNoRefill) {
  StartOn({{1, 2, 3}});
  Kill(3);
  WriteKeysAndSlowDown();
  cluster_->coordinator().Crash();
  cluster_->store().PutBack(std::nullopt);
  StartAndWait({3});
  ASSERT_TRUE(Admin("recover"));
  ASSERT_TRUE(Serves());
  Run(kSecond);
  ASSERT_TRUE(Shard().lacks_values());
  Kill(1);
  ASSERT_TRUE(Serves()) << Warnings();
  ExpectKeysAt(3, kKeys);
}

// Only the primary has the large values, and one record before them is corrupt.
// If that is a large one, it alone is missing.
TEST_F(RefillFaultsTest, ValuesAfterACorruptRecordSurviveALateMirror) {
  for (const size_t corrupt : {0, 1}) {
    StartOn({{1, 2, 3}});
    Write(4);
    Run(2 * kSecond);
    cluster_->network().FailLink(1, 2, LinkFault::kStall);
    const std::vector<std::string> values = {"small", std::string(6000, 'a'),
                                             std::string(60'000, 'b')};
    for (size_t i = 0; i < values.size(); ++i) {
      client_->Submit({.type = OperationType::kPut,
                       .key = absl::StrCat("key", i),
                       .value = values[i],
                       .timeout_ns = 50 * kMillisecond},
                      [](const client::OperationResult&) {});
      Run(2 * kMillisecond);
    }
    const std::vector<StoredRecord> run = RecordsOfRun(ServerOf(1), ShardId(0));
    const StoredRecord record = run[run.size() - values.size() + corrupt];
    KillAll();
    cluster_->network().RepairLinks();
    ServerOf(1).memory()->Rot(
        record.offset, record.offset + record.checked_bytes, world_->random());
    StartAndWait({1, 3});
    EXPECT_EQ(Get("key0").value_or(""), values[0]);
    EXPECT_EQ(Get("key1").ok(), corrupt == 0);
    EXPECT_TRUE(Get("key2").value_or("") == values[2]);
  }
}

}  // namespace
}  // namespace whale::sim::refill_test
