// Two histories of a shard meet.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/old_data.h"
#include "sim/recovery/recovery_fixture.h"

namespace whale::sim::branches_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;

class BranchesTest : public RecoveryTest {
 protected:
  // Servers 2 and 4 have "second". The store is from before, and all are down.
  void RefillAndRestore(bool is_marked = false) {
    ASSERT_TRUE(Put("key", "first").ok());
    CopyStore();
    Kill(1);
    Kill(3);
    ASSERT_TRUE(Admin("move-shard 0 1 4"));
    ASSERT_TRUE(Serves());
    highest_ = Do(OperationType::kPut, "key", "second").version;
    Run(2 * kSecond);
    KillAll();
    PutStoreBack(is_marked);
  }
  // Servers 1 and 3 have "forked". Each restart takes another epoch.
  void Fork(int restarts) {
    RefillAndRestore();
    StartAndWait({1, 3});
    ASSERT_TRUE(Put("key", "forked").ok());
    for (int i = 0; i < restarts; ++i) {
      Kill(3);
      StartAndWait({3});
    }
  }
  void ExpectStopped() {
    EXPECT_FALSE(Get("key").ok());
    EXPECT_THAT(WhyNot(), HasSubstr("has forked"));
    for (uint32_t id = 1; id <= 4; ++id) {
      EXPECT_TRUE(!ServerOf(id).running() ||
                  ReportOf(id).phase() != proto::SHARD_ACTIVE);
    }
  }
  void ExpectEverywhere(const std::string& value) {
    StartAndWait({});
    ASSERT_TRUE(BecomesWhole()) << Warnings();
    for (const uint32_t id : control::ServerList(Shard().members())) {
      EXPECT_EQ(Get("key", id).value_or("absent"), value) << "server " << id;
    }
    EXPECT_GT(Do(OperationType::kPut, "next", "v").version, highest_);
  }

  uint64_t highest_ = 0;
};

TEST_F(BranchesTest, EitherBranchCanBeChosenWhateverItsEpoch) {
  for (int run = 0; run < 6; ++run) {
    StartOn({{1, 2, 3}});
    Fork(/*restarts=*/run / 2);
    StartAndWait({2, 4});
    ExpectStopped();
    EXPECT_THAT(AdviceIn(Warnings()), SizeIs(2)) << Warnings();
    EXPECT_FALSE(Admin("declare-lost 0 --discard-remains"));
    EXPECT_EQ(LossMark(), 0U);
    ASSERT_TRUE(
        Admin(run % 2 == 0 ? "choose-branch 0 4" : "choose-branch 0 1"));
    ExpectEverywhere(run % 2 == 0 ? "second" : "forked");
    EXPECT_GT(LossMark(), 0U);
  }
}

TEST_F(BranchesTest, ForkOutlastsItsWitnessAndTheLeader) {
  StartOn({{1, 2, 3}});
  Fork(0);
  StartAndWait({2});
  KillAll();
  StartAndWait({1, 3});
  ExpectStopped();
  EXPECT_THAT(WhyNot(), HasSubstr("start server 2"));
  EXPECT_FALSE(Admin("choose-branch 0 2"));
}

TEST_F(BranchesTest, RejectedBranchStopsNothingEvenWithoutTheStore) {
  StartOn({{1, 2, 3}});
  Fork(0);
  StartAndWait({4});
  ASSERT_TRUE(Admin("choose-branch 0 1"));
  ASSERT_TRUE(Serves());
  KillAll();
  cluster_->store().PutBack(std::nullopt);
  StartAndWait({1, 2, 3, 4});
  ASSERT_TRUE(Admin("recover"));
  StartAndWait({});
  EXPECT_EQ(Get("key").value_or("absent"), "forked");
  // Only the store knew that the operator had discarded the other branch.
  EXPECT_THAT(Warnings(), HasSubstr("server 2 may have writes"));
  ASSERT_TRUE(Admin("choose-branch 0 1"));
  ExpectEverywhere("forked");
}

TEST_F(BranchesTest, TrustInAnOldStoreOverwritesNoNewerPool) {
  StartOn({{1, 2, 3}});
  RefillAndRestore(/*is_marked=*/true);
  StartAndWait({1, 3});
  ASSERT_TRUE(Admin("trust-store 0"));
  StartAndWait({});
  ASSERT_TRUE(Put("key", "forked").ok());
  StartAndWait({2, 4});
  ExpectStopped();
  ASSERT_TRUE(Admin("choose-branch 0 4"));
  ExpectEverywhere("second");
}

TEST_F(BranchesTest, ConsentToAnOldPoolOverwritesNoNewerOne) {
  StartOn({{1, 2, 3}});
  CopyPool(3);
  ASSERT_TRUE(Put("key", "second").ok());
  Run(2 * kSecond);
  KillAll();
  PutPoolBack(3);
  StartAndWait({3});
  ASSERT_TRUE(Admin("set-policy --min-replicas 1 --shards 0"));
  StartAndWait({});
  ASSERT_TRUE(Put("key", "forked").ok());
  StartAndWait({1, 2});
  ExpectStopped();
  ASSERT_TRUE(Admin("choose-branch 0 1"));
  ExpectEverywhere("second");
}

TEST_F(BranchesTest, RecoveryKeepsBothBranches) {
  StartOn({{1, 2, 3}});
  Fork(0);
  cluster_->coordinator().Crash();
  cluster_->store().PutBack(std::nullopt);
  StartAndWait({2, 4});
  EXPECT_EQ(ReportOf(1).phase(), proto::SHARD_STOPPED);
  ASSERT_TRUE(Admin("recover"));
  StartAndWait({});
  ExpectStopped();
  ASSERT_TRUE(Admin("choose-branch 0 3"));
  ExpectEverywhere("forked");
}

// The history has long forgotten the cut.
TEST_F(BranchesTest, OldPoolsForkOneEpoch) {
  StartOn({{1, 2, 3}});
  for (const uint32_t id : {1, 3}) CopyPool(id);
  ASSERT_TRUE(Put("key", "second").ok());
  Run(2 * kSecond);
  KillAll();
  for (const uint32_t id : {1, 3}) PutPoolBack(id);
  for (int i = 0; i < 3; ++i) {
    Kill(3);
    StartAndWait({1, 3});
    Write(5);
  }
  StartAndWait({2});
  ExpectStopped();
  ASSERT_TRUE(Admin("choose-branch 0 2"));
  ExpectEverywhere("second");
}

TEST_F(BranchesTest, MarkedStoreWaitsForAllMembers) {
  StartOn({{1, 2, 3}});
  RefillAndRestore(/*is_marked=*/true);
  StartAndWait({1, 3});
  EXPECT_FALSE(Get("key").ok());
  EXPECT_THAT(AdviceIn(Warnings()), ElementsAre("trust-store 0"));
  EXPECT_FALSE(Admin("declare-lost 0 --discard-remains"));
  StartAndWait({2, 4});
  ASSERT_TRUE(Admin("recover"));
  ExpectEverywhere("second");
  EXPECT_EQ(LossMark(), 0U);
}

TEST_F(BranchesTest, UpgradeBringsIdsAndAMissingOneStopsNothing) {
  StartOn({{1, 2, 3}});
  KillAll();
  MakeClusterOld(kEpochIdsFrom - 1, cluster_.get());
  CopyPool(2);
  StartAndWait({1, 2, 3, 4});
  EXPECT_THAT(ReportOf(1).lineage(), SizeIs(1));
  Fork(1);
  PutPoolBack(2);
  StartAndWait({2});
  EXPECT_TRUE(cluster_->IsWhole()) << Warnings();
  StartAndWait({4});
  ExpectStopped();
}

}  // namespace
}  // namespace whale::sim::branches_test
