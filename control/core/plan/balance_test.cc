// Where replicas go while a server's pool is kept.
#include "control/core/plan/balance.h"

#include <cstdint>
#include <initializer_list>

#include "control/core/plan/pool_fit.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "logstore/pool_shares.h"

namespace whale::control::balance_test {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

class KeptPlacesTest : public ::testing::Test {
 protected:
  void AddServers(std::initializer_list<const char*> zones) {
    state_.set_replicas(3);
    for (const char* zone : zones) {
      proto::StoredServer* const server = state_.add_servers();
      server->set_server_id(state_.servers_size());
      server->set_zone(zone);
    }
  }
  // `kept`: the server whose pool is kept for the shard; 0: none.
  void AddShard(std::initializer_list<uint32_t> servers, uint32_t kept) {
    proto::StoredShard* const shard = state_.add_shards();
    shard->set_shard(state_.shards_size() - 1);
    state_.set_shard_count(state_.shards_size());
    shard->mutable_placed()->Add(servers.begin(), servers.end());
    *shard->mutable_members() = shard->placed();
    if (kept != 0) shard->add_kept_logs()->set_server_id(kept);
  }
  void Release() {
    for (proto::StoredShard& shard : *state_.mutable_shards()) {
      for (auto& kept : *shard.mutable_kept_logs()) kept.set_is_released(true);
    }
  }

  proto::StoredState state_;
};

TEST_F(KeptPlacesTest, KeptPoolIsNoBetterPlaceDespiteItsZone) {
  AddServers({"a", "b", "c", "b"});
  AddShard({4, 2, 3}, /*kept=*/1);
  EXPECT_EQ(BetterPlace(state_, state_.shards(0), 4, {}), 0U);
  Balance(&state_);
  EXPECT_THAT(state_.shards(0).placed(), ElementsAre(4, 2, 3));
  Release();
  EXPECT_EQ(BetterPlace(state_, state_.shards(0), 4, {}), 1U);
}

TEST_F(KeptPlacesTest, ServerWithKeptLogsDoesNotLookEmpty) {
  AddServers({"a", "b", "c", "d", "e"});
  AddShard({2, 3, 4}, /*kept=*/1);
  AddShard({2, 3, 4}, /*kept=*/1);
  AddShard({2, 3, 4}, /*kept=*/0);
  state_.mutable_shards(0)->set_placed(0, 5);
  state_.mutable_shards(1)->set_placed(1, 5);
  EXPECT_THAT(Loads(state_), ElementsAre(Pair(1, 2), Pair(2, 2), Pair(3, 2),
                                         Pair(4, 3), Pair(5, 2)));
  Balance(&state_);
  EXPECT_THAT(state_.shards(2).placed(), ElementsAre(2, 3, 4));
  Release();
  EXPECT_EQ(Loads(state_).at(1), 0);
}

TEST_F(KeptPlacesTest, SmallPoolHasNoSlotsBesideAKeptLog) {
  AddServers({"a", "b", "c", "d"});
  AddShard({2, 3, 4}, /*kept=*/1);
  AddShard({2, 3, 4}, /*kept=*/0);
  state_.mutable_servers(0)->set_pool_slots(logstore::kMinReplicaSlots);
  EXPECT_FALSE(PoolFit(state_).CanReceive(1, state_.shards(1)));
  Release();
  EXPECT_TRUE(PoolFit(state_).CanReceive(1, state_.shards(1)));
}

}  // namespace
}  // namespace whale::control::balance_test
