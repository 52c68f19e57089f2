// The next primary sorts its keys before a planned handover.
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "control/core/change/chain_order.h"
#include "control/core/plan/plans.h"
#include "node/hand_over.h"
#include "sim/network/network_fixture.h"
#include "whale/scan.h"

namespace whale::sim::sorted_handover_test {
namespace {

class SortedHandoverTest : public NetworkTest {
 protected:
  void Begin(ClusterSetup setup = Usual()) {
    setup.primary_reads = true;
    Start(setup);
    std::vector<std::string> keys(3000);
    for (size_t i = 0; i < keys.size(); ++i) keys[i] = absl::StrCat("k", i);
    PutAll(keys, "value");
  }
  absl::StatusOr<ScanResult> Scan(const ScanOptions& options = {.limit = 1}) {
    std::optional<absl::StatusOr<ScanResult>> scanned;
    client_->core()->Scan(options, 10 * kSecond,
                          [&scanned](absl::StatusOr<ScanResult>&& result) {
                            scanned = std::move(result);
                          });
    client_->Wake();
    Await(20 * kSecond, [&] { return scanned.has_value(); });
    return scanned.value_or(absl::UnknownError("the scan has not ended"));
  }
  void BeginWithAScan(const ClusterSetup& setup = Usual()) {
    Begin(setup);
    ASSERT_TRUE(Scan().ok());
    Run(10 * kMillisecond);
  }
  void StartMaintenance(uint32_t server) {
    proto::ServerRequest request;
    request.set_server_id(server);
    ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
      return control::PlanStartMaintenance(request, state);
    }));
  }
  void FixChain(const std::vector<uint32_t>& servers) {
    proto::SetChainRequest request;
    for (const uint32_t server : servers) request.add_servers(server);
    ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
      return control::PlanChain(request, state);
    }));
  }
  // The backups report this instead of the true state of their copies.
  void LetBackupsReport(proto::SortedKeys state) {
    cluster_->set_report_filter([state](proto::ServerReport* report) {
      if (report->server_id() == 1) return;
      for (auto& shard : *report->mutable_shards())
        shard.set_sorted_keys(state);
    });
    Run(kSecond);
  }

  uint32_t Primary() { return Shard().members(0); }
  // Returns how long the handover took.
  int64_t AwaitHandover() {
    return Await(20 * kSecond, [this] { return Primary() != 1; });
  }
  void ExpectThatOnlyTheNewPrimaryHasSorted() {
    AwaitHandover();
    ASSERT_NE(Primary(), 1U);
    EXPECT_EQ(ReportOf(Primary()).sorted_keys(), proto::SORTED_KEYS_READY);
    EXPECT_EQ(CountersOf(Primary() == 2 ? 3 : 2).sorted_bytes, 0U);
    const auto scanned = Scan({.if_sorted = true});
    ASSERT_EQ(scanned.status(), absl::OkStatus());
    EXPECT_EQ(scanned->entries.size(), 3000U);
  }
};

TEST_F(SortedHandoverTest, Maintenance) {
  BeginWithAScan();
  StartMaintenance(1);
  ExpectThatOnlyTheNewPrimaryHasSorted();
}

TEST_F(SortedHandoverTest, SetChain) {
  BeginWithAScan();
  FixChain({3, 1, 2});
  ExpectThatOnlyTheNewPrimaryHasSorted();
  EXPECT_EQ(Primary(), 3U);
}

TEST_F(SortedHandoverTest, GracefulStop) {
  BeginWithAScan();
  cluster_->StopServer(0, [] {});
  ExpectThatOnlyTheNewPrimaryHasSorted();
}

TEST_F(SortedHandoverTest, GracefulStopPassesABackupInMaintenance) {
  BeginWithAScan();
  StartMaintenance(2);
  Run(kSecond);
  cluster_->StopServer(0, [] {});
  ExpectThatOnlyTheNewPrimaryHasSorted();
  EXPECT_EQ(Primary(), 3U);
}

TEST_F(SortedHandoverTest, MoveOfThePrimarysReplica) {
  ClusterSetup setup = Usual();
  setup.servers = 4;
  setup.replicas = 3;
  BeginWithAScan(setup);
  proto::ServerRequest spare;
  spare.set_server_id(4);
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanAddServer(spare, state);
  }));
  Run(100 * kMillisecond);
  Restart(4);
  Run(kSecond);
  proto::MoveShardRequest request;
  request.set_from_server_id(1);
  request.set_to_server_id(4);
  ASSERT_TRUE(cluster_->coordinator().Ask([&](proto::StoredState* state) {
    return control::PlanMoveShard(request, state);
  }));
  ExpectThatOnlyTheNewPrimaryHasSorted();
}

TEST_F(SortedHandoverTest, ShardWithoutScansSortsNothing) {
  Begin();
  StartMaintenance(1);
  EXPECT_LT(AwaitHandover(), kSecond);
  Run(kSecond);
  for (const uint32_t server : {1, 2, 3}) {
    EXPECT_EQ(CountersOf(server).sorted_bytes, 0U);
  }
}

TEST_F(SortedHandoverTest, MaintenanceWaitsForALongSortButAFailoverDoesNot) {
  BeginWithAScan();
  LetBackupsReport(proto::SORTED_KEYS_BUILDING);
  StartMaintenance(1);
  Run(10 * kSecond);
  EXPECT_EQ(Changes(), 0U);
  EXPECT_TRUE(Serves());
  Kill(1);
  EXPECT_LT(AwaitHandover(), kSecond);
}

TEST_F(SortedHandoverTest, StopEndsInTimeDespiteALongSort) {
  BeginWithAScan();
  LetBackupsReport(proto::SORTED_KEYS_BUILDING);
  cluster_->StopServer(0, [] {});
  EXPECT_GT(AwaitHandover(), 2 * kSecond);
  Await(10 * kSecond, [this] { return !ServerOf(1).running(); });
  EXPECT_EQ(ServerOf(1).stop_state(), node::HandOver::State::kDone);
}

TEST_F(SortedHandoverTest, StopEndsInTimeDespiteANewLeader) {
  BeginWithAScan();
  LetBackupsReport(proto::SORTED_KEYS_BUILDING);
  cluster_->StopServer(0, [] {});
  Run(2200 * kMillisecond);
  ASSERT_EQ(Primary(), 1U);
  ReplaceLeader();
  Await(10 * kSecond, [this] { return !ServerOf(1).running(); });
  EXPECT_EQ(ServerOf(1).stop_state(), node::HandOver::State::kDone);
}

TEST_F(SortedHandoverTest, SuccessorThatEntersMaintenanceDoesNotLead) {
  BeginWithAScan();
  LetBackupsReport(proto::SORTED_KEYS_BUILDING);
  StartMaintenance(1);
  Run(kSecond);
  StartMaintenance(2);
  Run(kSecond);
  LetBackupsReport(proto::SORTED_KEYS_READY);
  AwaitHandover();
  EXPECT_EQ(Primary(), 3U);
  EXPECT_EQ(Changes(), 1U);
}

TEST_F(SortedHandoverTest, ChainThatIsWithdrawnDuringTheSortChangesNothing) {
  const std::vector<std::vector<uint32_t>> later_chains = {{1, 2, 3}, {}};
  for (const std::vector<uint32_t>& later : later_chains) {
    BeginWithAScan();
    LetBackupsReport(proto::SORTED_KEYS_BUILDING);
    FixChain({3, 1, 2});
    Run(kSecond);
    FixChain(later);
    Run(kSecond);
    LetBackupsReport(proto::SORTED_KEYS_READY);
    EXPECT_EQ(Changes(), 0U);
  }
}

TEST_F(SortedHandoverTest, HeadOfAChainThatEntersMaintenanceDoesNotLead) {
  BeginWithAScan();
  LetBackupsReport(proto::SORTED_KEYS_BUILDING);
  FixChain({3, 1, 2});
  Run(kSecond);
  StartMaintenance(3);
  Run(kSecond);
  LetBackupsReport(proto::SORTED_KEYS_READY);
  EXPECT_EQ(Changes(), 0U);
}

TEST_F(SortedHandoverTest, NobodyWaitsForASuccessorThatCannotSort) {
  for (const proto::SortedKeys state :
       {proto::SORTED_KEYS_UNKNOWN, proto::SORTED_KEYS_TOO_LARGE}) {
    BeginWithAScan();
    LetBackupsReport(state);
    StartMaintenance(1);
    EXPECT_LT(AwaitHandover(), kSecond);
  }
}

}  // namespace
}  // namespace whale::sim::sorted_handover_test
