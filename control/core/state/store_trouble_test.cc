// The coordinator's core on a store that hangs or takes no writes.
#include <cstdint>
#include <string>
#include <utility>

#include "control/core/state/policy.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tickets/ticket.h"

namespace whale::control::store_trouble_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

class StoreTroubleTest : public ::testing::Test {
 protected:
  StoreTroubleTest() { cluster_.Form(); }
  ~StoreTroubleTest() override {
    EXPECT_THAT(cluster_.Violations(), IsEmpty());
  }

  void FillStore() { cluster_.store_answer = absl::UnavailableError("full"); }
  void RepairStore() {
    cluster_.store_answer = absl::OkStatus();
    cluster_.core().OnStoreProbed("");
    cluster_.Rounds(20);
  }
  void ExcludeServer3() {
    cluster_.Kill(3);
    cluster_.Rounds(50);
    ASSERT_EQ(cluster_.stored_shard(0).members_size(), 2);
  }
  absl::Status AskForTicket(const proto::GetTicketRequest& request = {}) {
    Effects effects;
    absl::Status status = cluster_.core().GetTicket(
        1, request, wire::Role::kWriter, cluster_.now_ns, &effects);
    cluster_.Execute(std::move(effects));
    cluster_.Settle();
    return status;
  }

  FakeCluster cluster_{WithShards(1)};
};

TEST_F(StoreTroubleTest, ShardStaysActiveWhileAJoinCannotBeReserved) {
  ExcludeServer3();
  FillStore();
  cluster_.Start(3);
  for (int round = 0; round < 20; ++round) {
    while (cluster_.Step()) ASSERT_TRUE(cluster_.AllActive());
    cluster_.Rounds(1);
  }
  EXPECT_NE(cluster_.core().state().wanted().shards(0).reserved_epoch(), 0U);
  EXPECT_TRUE(cluster_.AllActive());
  RepairStore();
  EXPECT_EQ(cluster_.stored_shard(0).members_size(), 3);
}

TEST_F(StoreTroubleTest, NoOptionalChangeBeginsWhileTroubleIsKnown) {
  ExcludeServer3();
  cluster_.core().OnStoreProbed("nearly at its quota");
  const uint64_t epoch = cluster_.stored_shard(0).epoch();
  cluster_.Start(3);
  proto::CheckPlanRequest plan;
  plan.mutable_policy()->mutable_policy()->set_mirrors(0);
  ASSERT_TRUE(cluster_.Ask(PlanPolicy, plan.policy()).ok());
  cluster_.Rounds(20);
  EXPECT_EQ(cluster_.stored_shard(0).epoch(), epoch);
  EXPECT_TRUE(cluster_.AllActive());
  EXPECT_THAT(cluster_.core().CheckPlan(plan, cluster_.now_ns).value().reason(),
              HasSubstr("store cannot be written: nearly at its quota"));
  RepairStore();
  EXPECT_EQ(cluster_.stored_shard(0).members_size(), 3);
  EXPECT_EQ(cluster_.stored_shard(0).policy().mirrors(), 0U);
}

TEST_F(StoreTroubleTest, FailoverIsTriedDespiteAProbe) {
  cluster_.core().OnStoreProbed("nearly at its quota");
  ExcludeServer3();
  EXPECT_TRUE(cluster_.AllActive());
}

TEST_F(StoreTroubleTest, FailoverThatWaitsNamesTheStore) {
  FillStore();
  cluster_.Kill(3);
  cluster_.Rounds(50);
  EXPECT_FALSE(cluster_.entry(0).active());
  EXPECT_THAT(cluster_.entry(0).why_not(),
              HasSubstr("store cannot be written: full"));
  RepairStore();
  EXPECT_TRUE(cluster_.AllActive());
}

TEST_F(StoreTroubleTest, WriteThatHangsIsTroubleAndIsNotRepeated) {
  Effects hung;
  ASSERT_TRUE(cluster_.core().RotateKey(cluster_.now_ns, &hung).ok());
  const uint64_t revision = cluster_.stored().revision();
  cluster_.Rounds(16);
  EXPECT_EQ(cluster_.core().Trouble(cluster_.now_ns), "");
  cluster_.Rounds(5);
  EXPECT_THAT(cluster_.core().Trouble(cluster_.now_ns),
              HasSubstr("under way for 6 s"));
  EXPECT_EQ(cluster_.stored().revision(), revision);
  cluster_.Execute(std::move(hung));
  cluster_.Settle();
  EXPECT_EQ(cluster_.core().Trouble(cluster_.now_ns), "");
}

TEST_F(StoreTroubleTest, ClientsAreAdmittedWhileStoredNumbersLast) {
  cluster_.RestartCoordinator();
  cluster_.Rounds(3);
  FillStore();
  absl::Status status;
  for (uint64_t i = 0; i <= kClientBlock && status.ok(); ++i) {
    status = AskForTicket();
  }
  EXPECT_THAT(std::string(status.message()), HasSubstr("written: full"));
  ASSERT_GE(cluster_.passes.size(), kClientBlock / 2);
  const tickets::Pass last = cluster_.passes.back();
  EXPECT_EQ(last.ticket.holder + 1, cluster_.stored().next_client());

  cluster_.passes.clear();
  EXPECT_TRUE(AskForTicket(tickets::RenewalOf(last)).ok());
  EXPECT_EQ(cluster_.passes.size(), 1U);
}

TEST_F(StoreTroubleTest, IdleClusterStoresNothing) {
  cluster_.Rounds(3);
  const uint64_t revision = cluster_.stored().revision();
  cluster_.Rounds(100);
  EXPECT_EQ(cluster_.stored().revision(), revision);
}

TEST_F(StoreTroubleTest, NobodyIsToldToStartServersThatAreRefused) {
  for (const uint32_t server : {1U, 2U, 3U}) cluster_.Kill(server);
  cluster_.Rounds(50);
  const auto advice = HasSubstr("none of its servers runs");
  EXPECT_THAT(cluster_.Status().warnings(), ::testing::Contains(advice));
  proto::ClusterStatus refusing;
  refusing.add_refused_server_hosts("host");
  EXPECT_THAT(cluster_.core().Status(cluster_.now_ns, refusing).warnings(),
              ::testing::Each(::testing::Not(advice)));
}

}  // namespace
}  // namespace whale::control::store_trouble_test
