// Stores that are old, lost, or of another cluster.

#include <optional>
#include <set>
#include <string>

#include "absl/strings/str_join.h"
#include "control/core/plan/plans.h"
#include "control/core/state/stored_state.h"
#include "control/core/testing/fake_cluster.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::recovery_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

ClusterOptions Cache() {
  ClusterOptions options = WithShards(2);
  options.evicts = true;
  return options;
}

class Recovery : public ::testing::Test {
 protected:
  Recovery() { cluster_.Form(); }
  void TearDown() override { EXPECT_THAT(cluster_.Violations(), IsEmpty()); }

  uint64_t NewClient() {
    Effects effects;
    EXPECT_EQ(cluster_.core().GetTicket(1, {}, wire::Role::kWriter,
                                        cluster_.now_ns, &effects),
              absl::OkStatus());
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(1);
    const uint64_t client = cluster_.passes.back().ticket.holder;
    EXPECT_TRUE(clients_.insert(client).second) << "again: " << client;
    return client;
  }
  absl::StatusOr<proto::RecoverReply> Recover(bool accept_loss = false) {
    proto::RecoverRequest request;
    request.set_confirm(true);
    request.set_accept_loss(accept_loss);
    Effects effects;
    auto reply = cluster_.core().Recover(request, cluster_.now_ns, &effects);
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(3);
    return reply;
  }
  std::string Warnings() {
    return absl::StrJoin(cluster_.core().Status(cluster_.now_ns).warnings(),
                         "\n");
  }
  void KillAll() {
    for (uint32_t id = 1; id <= 3; ++id) cluster_.Kill(id);
  }

  FakeCluster cluster_{Cache()};
  std::set<uint64_t> clients_;
};

TEST_F(Recovery, OldCopyWithCurrentEpochsRepeatsNoNumber) {
  NewClient();
  const proto::StoredState copy = cluster_.stored();
  for (int i = 0; i < 3; ++i) {
    cluster_.RestartCoordinator();
    NewClient();
    Effects effects;
    ASSERT_TRUE(cluster_.core().RotateKey(cluster_.now_ns, &effects).ok());
    cluster_.Execute(std::move(effects));
    cluster_.Rounds(2);
  }
  const uint64_t map_version = cluster_.core().map().version();
  const uint32_t key = cluster_.server(1).base.ticket_key();
  cluster_.PutStoreBack(copy);
  NewClient();
  EXPECT_TRUE(cluster_.AllActive());
  EXPECT_GT(cluster_.core().map().version(), map_version);
  EXPECT_GT(cluster_.stored().ticket_keys(0).number(), key);
  EXPECT_THAT(Warnings(), HasSubstr("was an old copy"));
  cluster_.RestartCoordinator();
  cluster_.Rounds(2);
  EXPECT_EQ(Warnings(), "");
}

// The pools do not say whether their last epoch had peer leases.
TEST(RecoveryWait, PeerLeasesAreAwaitedWhateverThePolicyIs) {
  ClusterOptions options = WithShards(1);
  options.waits_for_lease = true;
  FakeCluster cluster(options);
  cluster.Form();
  cluster.PutStoreBack(std::nullopt);
  cluster.Rounds(40);
  proto::RecoverRequest request;
  request.set_confirm(true);
  Effects effects;
  const auto reply = cluster.core().Recover(request, cluster.now_ns, &effects);
  ASSERT_TRUE(reply.ok() && reply->stored());
  ASSERT_TRUE(effects.store.has_value());
  const proto::StoredShard& shard = effects.store->state.shards(0);
  ASSERT_TRUE(shard.policy().waits_for_lease());
  EXPECT_EQ(shard.older_peer_lease_us(), 800'000U);
}

TEST_F(Recovery, CalendarKeepsNumbersUniqueWhenNoServerRemembers) {
  NewClient();
  const proto::StoredState copy = cluster_.stored();
  cluster_.RestartCoordinator();
  NewClient();
  const uint64_t map_version = cluster_.core().map().version();
  KillAll();
  cluster_.PutStoreBack(copy, /*later_s=*/86'400);
  for (uint32_t id = 1; id <= 3; ++id) cluster_.Start(id);
  NewClient();
  EXPECT_GT(cluster_.core().map().version() >> 32, map_version >> 32);
}

TEST_F(Recovery, StoreBehindThePoolsDirectsNobodyUntilItIsRecovered) {
  const proto::StoredState copy = cluster_.stored();
  cluster_.Restart(3);
  cluster_.Rounds(2);
  NewClient();
  const uint64_t epoch = cluster_.stored_shard(0).epoch();
  const uint64_t map_version = cluster_.core().map().version();
  const uint64_t lease = cluster_.server(1).lease_until_sequence;
  cluster_.PutStoreBack(copy);
  cluster_.Rounds(8);
  EXPECT_EQ(cluster_.server(1).lease_until_sequence, lease);
  EXPECT_EQ(cluster_.server(1).shard(0).phase(), proto::SHARD_ACTIVE);
  EXPECT_THAT(cluster_.core().map().shards(), IsEmpty());
  EXPECT_THAT(cluster_.server(1).warning, HasSubstr("older than the cluster"));
  EXPECT_THAT(Warnings(), HasSubstr("`whale admin recover`"));

  ASSERT_TRUE(Recover().value().stored());
  EXPECT_EQ(CheckStoredState(cluster_.stored()), absl::OkStatus());
  EXPECT_TRUE(cluster_.AllActive());
  EXPECT_GT(cluster_.stored_shard(0).epoch(), epoch);
  EXPECT_GT(cluster_.core().map().version(), map_version);
  EXPECT_FALSE(cluster_.entry(0).policy().evicts());
  NewClient();
  EXPECT_TRUE(absl::IsFailedPrecondition(Recover().status()));
}

TEST_F(Recovery, ExcludedServerGetsNoLeaseFromAnOldStore) {
  const proto::StoredState copy = cluster_.stored();
  cluster_.lost_reports = {3};
  cluster_.server(3).deaf = true;
  cluster_.Rounds(20);
  ASSERT_THAT(cluster_.entry(0).members(), ElementsAre(1, 2));
  const uint64_t lease = cluster_.server(3).lease_until_sequence;
  cluster_.lost_reports = {1, 2};
  cluster_.server(3).deaf = false;
  cluster_.PutStoreBack(copy);
  cluster_.Rounds(3);
  cluster_.lost_reports.clear();
  cluster_.Rounds(8);
  EXPECT_EQ(cluster_.server(3).lease_until_sequence, lease);
}

TEST_F(Recovery, LostStoreIsRebuiltWithTheLongestLogsAndAddedServers) {
  Effects effects;
  proto::ServerRequest fourth;
  fourth.set_server_id(4);
  ASSERT_TRUE(cluster_.core()
                  .Change([&](auto* s) { return PlanAddServer(fourth, s); },
                          cluster_.now_ns, &effects)
                  .ok());
  cluster_.Execute(std::move(effects));
  cluster_.Settle();
  cluster_.AddServer(4);
  cluster_.Rounds(30);
  const proto::StoredShard before = cluster_.stored_shard(0);
  for (const uint32_t id : before.members()) {
    cluster_.server(id).Append(0, 4096, before.start() + 1024);
  }
  cluster_.PutStoreBack(std::nullopt);
  cluster_.Rounds(8);
  EXPECT_FALSE(cluster_.formed());
  EXPECT_EQ(cluster_.server(4).refused, "");
  EXPECT_THAT(Warnings(), HasSubstr("store is empty"));

  EXPECT_THAT(Recover().value().servers(), ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(CheckStoredState(cluster_.stored()), absl::OkStatus());
  EXPECT_TRUE(cluster_.AllActive());
  EXPECT_EQ(cluster_.stored_shard(0).committed(), before.start() + 4096);
  EXPECT_THAT(cluster_.stored_shard(0).placed(),
              ::testing::UnorderedElementsAreArray(before.placed()));
  EXPECT_THAT(cluster_.stored_shard(0).lost(), IsEmpty());
}

TEST_F(Recovery, AbsentServerNeedsConsentAndTheEndOfAnyLease) {
  KillAll();
  cluster_.PutStoreBack(std::nullopt);
  cluster_.Start(1);
  cluster_.Start(2);
  cluster_.Rounds(8);
  EXPECT_THAT(Recover().status().ToString(),
              HasSubstr("server 3 is not there"));
  // Nobody remembers how long its lease was.
  EXPECT_GT(Recover(/*accept_loss=*/true).value().wait_us(), 50'000'000u);
  EXPECT_FALSE(cluster_.formed());
  cluster_.Rounds(200);
  ASSERT_TRUE(Recover(/*accept_loss=*/true).value().stored());
  EXPECT_TRUE(cluster_.AllActive());
  EXPECT_GT(cluster_.stored_shard(0).epoch(), 1'000'000u);
  EXPECT_TRUE(cluster_.stored_shard(0).lost(0).only_skipped());
  EXPECT_THAT(cluster_.Status().lost(), IsEmpty());
  cluster_.Start(3);
  cluster_.server(3).shard(0).set_fullness(950);  // too full only for a growth
  cluster_.Rounds(10);
  EXPECT_THAT(cluster_.entry(0).members(), UnorderedElementsAre(1, 2, 3));
}

// Server 1 was the primary, and its process may still run.
class RecoveryWithoutPrimary : public Recovery {
 protected:
  RecoveryWithoutPrimary() {
    cluster_.Kill(1);
    cluster_.PutStoreBack(std::nullopt);
    cluster_.Rounds(40);
  }
  // The change then stays at its seal, because server 3 does not reply.
  void RecoverUpToTheSeal() {
    cluster_.server(3).deaf = true;
    ASSERT_TRUE(Recover(/*accept_loss=*/true).value().stored());
    ASSERT_EQ(cluster_.directive(2, 0).step(), proto::STEP_SEAL);
  }
};

TEST_F(RecoveryWithoutPrimary, NextCoordinatorRevokesItToo) {
  RecoverUpToTheSeal();
  EXPECT_THAT(cluster_.directive(2, 0).revoke(), UnorderedElementsAre(1, 3));
  const uint64_t epoch = cluster_.directive(2, 0).epoch();
  cluster_.RestartCoordinator();
  for (int i = 0; i < 20; ++i) {
    cluster_.Rounds(1);
    const proto::ShardDirective directive = cluster_.directive(2, 0);
    if (directive.epoch() > epoch && directive.step() == proto::STEP_SEAL)
      break;
  }
  EXPECT_GT(cluster_.directive(2, 0).epoch(), epoch);
  EXPECT_THAT(cluster_.directive(2, 0).revoke(), UnorderedElementsAre(1, 3));
}

TEST_F(RecoveryWithoutPrimary, ItIsRevokedAlthoughANewServerHasItsId) {
  cluster_.LosePool(1);
  cluster_.Rounds(2);
  RecoverUpToTheSeal();
  EXPECT_THAT(cluster_.directive(2, 0).revoke(), UnorderedElementsAre(1, 3));
}

TEST_F(Recovery, ShardThatNoPoolHasDoesNotServeEmpty) {
  KillAll();
  cluster_.PutStoreBack(std::nullopt);
  for (uint32_t id = 1; id <= 3; ++id) {
    cluster_.server(id).shard(1).Clear();
    cluster_.Start(id);
  }
  cluster_.Rounds(210);
  EXPECT_THAT(Recover().status().ToString(),
              HasSubstr("shard 1 is complete in no pool"));
  ASSERT_TRUE(Recover(/*accept_loss=*/true).value().stored());
  EXPECT_EQ(CheckStoredState(cluster_.stored()), absl::OkStatus());
  EXPECT_TRUE(cluster_.entry(0).active());
  EXPECT_FALSE(cluster_.entry(1).active());
  EXPECT_THAT(Warnings(), HasSubstr("declare-lost 1 --discard-remains"));
}

TEST_F(Recovery, PoolsOfTwoClustersAreNotMixed) {
  cluster_.server(2).base.set_cluster_uuid("fedcba9876543210");
  cluster_.PutStoreBack(std::nullopt);
  cluster_.Rounds(8);
  EXPECT_THAT(Recover(/*accept_loss=*/true).status().ToString(),
              HasSubstr("stop the servers of the other cluster"));
}

TEST_F(Recovery, StoreOfAnotherClusterEndsNoRunningServer) {
  proto::StoredState other = cluster_.stored();
  other.set_cluster_uuid("fedcba9876543210");
  cluster_.PutStoreBack(other);
  cluster_.Rounds(2);
  EXPECT_EQ(cluster_.server(1).refused, "");
  EXPECT_THAT(cluster_.server(1).warning, HasSubstr("not to this one"));
  EXPECT_THAT(Warnings(), HasSubstr("not to this one"));
}

}  // namespace
}  // namespace whale::control::recovery_test
