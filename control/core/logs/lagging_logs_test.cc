// When an epoch spares syncs, what the status says of it, and which of its logs
// are old.

#include "control/core/logs/lagging_logs.h"

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "control/core/logs/pool_judgment.h"
#include "control/core/state/policy.h"
#include "control/core/state/spare_syncs.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::lagging_logs_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

ClusterOptions Majority() {
  ClusterOptions options = WithShards(1);
  options.syncs_majority = true;
  return options;
}

void FormOnDisks(FakeCluster* cluster) {
  for (uint32_t id = 1; id <= 3; ++id)
    cluster->AddServer(id).base.set_survives("power");
  cluster->Rounds(3);
  // The first report of the last server has formed the cluster without a disk.
  cluster->Restart(3);
  cluster->Rounds(10);
}

std::string WarningsOf(const FakeCluster& cluster) {
  return absl::StrJoin(cluster.Status().warnings(), "\n");
}

proto::SetPolicyRequest Setting(const char* field) {
  proto::SetPolicyRequest request;
  request.add_fields(field);
  return request;
}

TEST(SpareSyncsTest, AnySurvivorsThatMayContinueHaveADiskWithEachWrite) {
  proto::Policy policy;
  policy.set_syncs_majority(true);
  for (uint32_t members = 1; members <= 7; ++members) {
    for (uint32_t survivors = 1; survivors <= members; ++survivors) {
      for (uint32_t mirrors = 0; mirrors < members; ++mirrors) {
        policy.set_min_replicas(survivors);
        policy.set_mirrors(mirrors);
        const uint32_t spare = SpareSyncsOf(policy, members);
        EXPECT_LT(spare, survivors);
        EXPECT_GE(members - spare, std::max(survivors, mirrors + 1));
      }
    }
  }
  policy.set_min_replicas(2);
  policy.set_mirrors(1);
  EXPECT_EQ(SpareSyncsOf(policy, 3), 1U);
  policy.set_syncs_majority(false);
  EXPECT_EQ(SpareSyncsOf(policy, 3), 0U);
}

TEST(SpareSyncsTest, MemberWithoutARealDiskEndsThem) {
  for (const char* survives : {"interval", "process"}) {
    FakeCluster cluster(Majority());
    FormOnDisks(&cluster);
    ASSERT_EQ(cluster.stored_shard(0).spare_syncs(), 1U);
    EXPECT_THAT(WarningsOf(cluster), Not(HasSubstr("spares no disk")));
    cluster.server(2).base.set_survives(survives);
    cluster.Restart(2);
    cluster.Rounds(10);
    ASSERT_EQ(cluster.stored_shard(0).members_size(), 3);
    EXPECT_EQ(cluster.stored_shard(0).spare_syncs(), 0U);
    EXPECT_THAT(WarningsOf(cluster),
                HasSubstr("does not survive a power loss"));
  }
}

TEST(SpareSyncsTest, StatusWarnsIfAllBackupsMustBeMirrors) {
  FakeCluster cluster(Majority());
  FormOnDisks(&cluster);
  proto::SetPolicyRequest request = Setting("mirrors");
  request.mutable_policy()->set_mirrors(2);
  ASSERT_TRUE(cluster.Ask(PlanPolicy, request).ok());
  cluster.Rounds(3);
  EXPECT_THAT(WarningsOf(cluster),
              HasSubstr("spares no disk in shard 0: with --mirrors 2"));
}

class OldPoolTest : public ::testing::Test {
 protected:
  OldPoolTest() {
    stored_.set_epoch(5);
    for (proto::ShardReport* report : {&lagging_, &other_}) {
      report->set_epoch(5);
      report->set_announced(900);
    }
    lagging_.set_on_all_disks(800);
  }
  bool IsOld(const proto::ShardReport& report) const {
    const std::vector<SealedMember> members = {{1, &lagging_}, {2, &other_}};
    return HasOldPool({.report = &report, .restarted = true}, stored_,
                      FactsFrom(members, stored_, /*first_lsn=*/100));
  }

  proto::StoredShard stored_;
  proto::ShardReport lagging_;
  proto::ShardReport other_;
};

TEST_F(OldPoolTest, EndsBelowWhatAllDisksHad) {
  other_.set_announced(800);
  EXPECT_FALSE(IsOld(other_));
  other_.set_announced(799);
  EXPECT_TRUE(IsOld(other_));
}

TEST_F(OldPoolTest, NoLogRulesItselfOut) {
  lagging_.set_announced(700);
  other_.set_announced(600);
  EXPECT_FALSE(IsOld(lagging_));
  EXPECT_TRUE(IsOld(other_));
}

TEST_F(OldPoolTest, WatermarkOfACorruptOrRestoredLogDoesNotCount) {
  other_.set_announced(600);
  lagging_.set_damaged(true);
  EXPECT_FALSE(IsOld(other_));
  lagging_.set_damaged(false);
  lagging_.set_restored(true);
  EXPECT_FALSE(IsOld(other_));
}

}  // namespace
}  // namespace whale::control::lagging_logs_test
