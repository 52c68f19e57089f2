// Servers that ask their clients to spread gets.
#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "node/base/load_hint.h"
#include "sim/cluster_fixture.h"

namespace whale::sim::busy_servers_test {
namespace {

using node::CoreUse;

TEST(LoadHintTest, OnlyGetsWithoutAPauseOnAnOwnCoreMakeAServerBusy) {
  node::LoadHint hint;
  const auto after_turns = [&hint](int turns, CoreUse core) {
    hint.OnIdle();
    for (int i = 0; i < turns; ++i) hint.OnGets(8, /*busy_gets=*/32, core);
    return hint.bits();
  };
  EXPECT_EQ(after_turns(5, CoreUse::kOwn), wire::kBusyWithGets);
  EXPECT_EQ(after_turns(4, CoreUse::kOwn), 0U);
  EXPECT_EQ(after_turns(100, CoreUse::kShared), 0U);
  EXPECT_EQ(after_turns(1, CoreUse::kCrowded), wire::kCoreIsCrowded);
}

class BusyServersTest : public ClusterTest {
 protected:
  // Of 24 connections, 12 are for servers and one is for operators.
  static constexpr uint64_t kPlaces = 11;

  BusyServersTest() {
    ClusterSetup setup{.shards = 2, .is_always_busy = true};
    setup.network.max_connections = 24;
    Form(1, setup);
    Run(5 * kSecond);  // the primaries are spread
  }

  static std::string KeyOf(uint32_t shard) {
    for (int i = 0;; ++i) {
      std::string key = absl::StrCat("k", i);
      if (HashKey(key) >> 63U == shard) return key;
    }
  }
  // Servers count from 0.
  size_t PrimaryOf(uint32_t shard) {
    return cluster_->store().state()->shards(shard).members(0) - 1;
  }
  const node::Counters& CountersOf(size_t server) {
    return cluster_->server(server).server()->counters();
  }
  // Each is a new client that stays connected.
  void AddReaders(uint64_t count, uint32_t shard) {
    for (uint64_t i = 0; i < count; ++i) {
      client_ = readers_.emplace_back(cluster_->AddClient());
      Read(shard);
    }
  }
  void Read(uint32_t shard) {
    for (int i = 0; i < 12; ++i) {
      ASSERT_EQ(Get(KeyOf(shard)).status().code(), absl::StatusCode::kNotFound);
      Run(kMillisecond);
    }
  }

  std::vector<std::shared_ptr<ClientNode>> readers_;
};

TEST_F(BusyServersTest, ConnectionsForSpreadingLockNobodyOut) {
  const size_t other = PrimaryOf(1);
  ASSERT_NE(other, PrimaryOf(0));
  AddReaders(kPlaces, /*shard=*/0);
  ASSERT_EQ(CountersOf(other).spare_connections, kPlaces);
  Run(kSecond);
  EXPECT_FALSE(
      cluster_->server(other).server()->last_report().refuses_clients());

  AddReaders(kPlaces, /*shard=*/1);
  for (uint64_t i = 0; i < 2 * kPlaces; ++i) {
    client_ = readers_[i];
    Read(/*shard=*/i / kPlaces);
  }
  EXPECT_EQ(CountersOf(other).connections, kPlaces);
  EXPECT_EQ(CountersOf(other).spare_connections, 0U);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(CountersOf(i).refused_clients, 0U);
}

TEST_F(BusyServersTest, ConnectionThatItsClientNeedsIsSpareNoMore) {
  AddReaders(1, /*shard=*/0);
  EXPECT_EQ(CountersOf(PrimaryOf(1)).spare_connections, 1U);
  ASSERT_TRUE(Put(KeyOf(1), "value").ok());
  Run(200 * kMillisecond);
  Read(/*shard=*/0);
  EXPECT_EQ(CountersOf(PrimaryOf(1)).connections, 1U);
  EXPECT_EQ(CountersOf(PrimaryOf(1)).spare_connections, 0U);
}

}  // namespace
}  // namespace whale::sim::busy_servers_test
