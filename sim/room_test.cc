// How much data a cluster has room for.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/cluster_fixture.h"
#include "sim/operator.h"

namespace whale::sim::room_test {
namespace {

class RoomTest : public ClusterTest {
 protected:
  // Returns how many keys there are once a put is refused.
  int FillUp() {
    const std::string value(8 << 10, 'v');
    while (Put("key" + std::to_string(keys_), value).ok()) ++keys_;
    return keys_;
  }

  // One shard in small pools, with up to `keys` values of 1,000 bytes.
  void FormSmallPools(int keys) {
    ClusterSetup setup;
    setup.shards = 1;
    setup.segment_bytes = 32 << 10;
    setup.segment_slots = 24;
    Form(1, setup);
    const std::string value(1000, 'v');
    while (keys_ < keys && Put("key" + std::to_string(keys_), value).ok()) {
      ++keys_;
    }
  }

  // Four clients start `count` writes at once, and each write returns the old
  // value. Returns how many succeed.
  int WriteAtOnce(OperationType type, const std::string& value, int count) {
    std::vector<std::shared_ptr<ClientNode>> clients;
    while (clients.size() < 4) clients.push_back(cluster_->AddClient());
    int succeeded = 0;
    for (int i = 0; i < count; ++i) {
      const std::string key = "key" + std::to_string(i % keys_);
      client::Operation write{.type = type, .key = key, .value = value};
      write.returns_old = true;
      write.timeout_ns = 5 * kSecond;
      clients[i % clients.size()]->Submit(
          write, [&succeeded](const client::OperationResult& result) {
            succeeded += result.status.ok() && result.value.size() > 1000;
          });
    }
    Run(6 * kSecond);
    return succeeded;
  }

  // Puts keys that live for a minute. Returns false if a put is refused.
  bool PutExpiring(int count) {
    const std::string value(8 << 10, 'v');
    for (; count > 0; --count) {
      const std::string key = "key" + std::to_string(keys_++);
      client::Operation put{
          .type = OperationType::kPut, .key = key, .value = value};
      put.lifetime_ms = 60'000;
      if (!Do(put).status.ok()) return false;
    }
    return true;
  }

  // Three shards on three servers, two replicas of each: a server has two.
  void FormTwoReplicasEach(bool evicts) {
    ClusterSetup setup;
    setup.servers = 3;
    setup.replicas = 2;
    setup.shards = 3;
    setup.segment_slots = 96;
    setup.evicts = evicts;
    Form(1, setup);
    Run(kSecond);
    operator_.emplace(cluster_.get(), 1);
    operator_->AddSpareServers();
    Run(kSecond);
    cluster_->StartServer(2);
    Place(3);
    ASSERT_TRUE(operator_->Done());
  }

  // Shard s is on servers s + 1 and s + 2, but for the last one, which is on
  // server 1 and on `last`.
  void Place(uint32_t last) {
    cluster_->coordinator().Ask([&](proto::StoredState* state) {
      for (proto::StoredShard& shard : *state->mutable_shards()) {
        const uint32_t first = shard.shard() + 1;
        shard.clear_placed();
        shard.add_placed(first < 3 ? first : last);
        shard.add_placed(first < 3 ? first + 1 : 1);
      }
      return absl::StatusOr<std::string>("");
    });
    Run(20 * kSecond);
  }

  std::optional<Operator> operator_;
  int keys_ = 0;
};

TEST_F(RoomTest, FullPoolsTakeWritesThatAddNoDataAndKeepCleaning) {
  FormSmallPools(100'000);
  EXPECT_TRUE(absl::IsResourceExhausted(Put("key0", std::string(3000, 'w'))));
  ASSERT_EQ(Put("key0", std::string(1000, 'w')), absl::OkStatus());
  // Several times what the pools can hold.
  std::vector<std::string> keys;
  keys.reserve(keys_);
  for (int i = 0; i < keys_; ++i) keys.push_back("key" + std::to_string(i));
  for (const char fill : {'a', 'b', 'c'}) {
    ASSERT_NO_FATAL_FAILURE(PutAll(keys, std::string(1000, fill)));
  }
  EXPECT_TRUE(absl::IsResourceExhausted(Put("new", std::string(3000, 'w'))));
  EXPECT_EQ(Do({.type = OperationType::kSetLifetime,
                .key = "key0",
                .lifetime_ms = 100})
                .status,
            absl::OkStatus());
  PutAll(keys, "short");
  Run(kSecond);
  EXPECT_EQ(Put("new", std::string(3000, 'w')), absl::OkStatus());
}

// The largest value has half of a segment, as in a default pool.
TEST_F(RoomTest, PoolsThatAreFullOfMixedSizesAgreeAndTakeWritesThatAddNoData) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    SCOPED_TRACE(seed);
    ClusterSetup setup;
    setup.shards = 1;
    setup.segment_bytes = 32 << 10;
    setup.segment_slots = 24;
    Form(seed, setup);
    Prng& random = world_->random();
    std::vector<std::string> values;
    const auto key = [](size_t i) { return "key" + std::to_string(i); };
    absl::Status status;
    while (status.ok()) {
      const size_t bytes = (setup.segment_bytes / 2) >> random.Below(2 * seed);
      status = Put(key(values.size()), std::string(bytes, 'v'));
      if (status.ok()) values.emplace_back(bytes, 'w');
    }
    ASSERT_TRUE(absl::IsResourceExhausted(status)) << status;
    const auto fullness_at = [this](size_t index) {
      Run(kSecond);
      return cluster_->server(index)
          .server()
          ->last_report()
          .shards(0)
          .fullness();
    };
    const uint32_t full = fullness_at(0);
    EXPECT_NE(cluster_->coordinator().Warnings().find("refuses puts from"),
              std::string::npos);
    for (int i = 0; i < 200; ++i) {
      if (i == 100) {
        cluster_->CrashServer(2, /*power=*/false);
        cluster_->server(2).LosePool();
        cluster_->StartServer(2);
        Run(5 * kSecond);
        ASSERT_TRUE(cluster_->IsWhole());
      }
      const size_t n = random.Below(values.size());
      ASSERT_EQ(Put(key(n), values[n]), absl::OkStatus()) << i;
    }
    for (size_t index = 0; index < 3; ++index) {
      EXPECT_NEAR(fullness_at(index), full, 2) << index;
    }
    for (size_t n = 0; n + 2 < values.size(); n += 3) {
      ASSERT_EQ(Do({.type = OperationType::kSetLifetime,
                    .key = key(n),
                    .lifetime_ms = 1'000'000})
                    .status,
                absl::OkStatus());
      ASSERT_EQ(Put(key(n + 1), "x"), absl::OkStatus());
      ASSERT_EQ(Do({.type = OperationType::kDelete, .key = key(n + 2)}).status,
                absl::OkStatus());
    }
  }
}

TEST_F(RoomTest, MoreServersHaveRoomForMoreData) {
  ClusterSetup setup;
  setup.servers = 4;
  setup.replicas = 2;
  setup.shards = 4;
  setup.segment_slots = 48;
  Form(1, setup);
  const int before = FillUp();
  Operator an_operator(cluster_.get(), 1);
  an_operator.AddSpareServers();
  Run(kSecond);
  cluster_->StartServer(2);
  cluster_->StartServer(3);
  cluster_->coordinator().Ask([](proto::StoredState* state) {
    for (proto::StoredShard& shard : *state->mutable_shards()) {
      const uint32_t first = shard.shard() < 2 ? 1 : 3;
      shard.clear_placed();
      shard.add_placed(first);
      shard.add_placed(first + 1);
    }
    return absl::StatusOr<std::string>("");
  });
  Run(20 * kSecond);
  ASSERT_TRUE(cluster_->IsWhole());
  EXPECT_GT(FillUp(), 2 * before);
}

TEST_F(RoomTest, FullPoolsTakeDeletesAfterARestartAndThenPuts) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.segment_slots = 24;
  Form(1, setup);
  FillUp();
  for (size_t i = 0; i < setup.servers; ++i) cluster_->CrashServer(i, false);
  for (size_t i = 0; i < setup.servers; ++i) cluster_->StartServer(i);
  Run(3 * kSecond);
  FillUp();
  int short_keys = 0;  // so that not even a tombstone would fit
  while (Put("s" + std::to_string(short_keys), "").ok()) ++short_keys;
  EXPECT_TRUE(Get("key0").ok());
  for (int i = 0; i < keys_; i += 4) {
    ASSERT_TRUE(
        Do(OperationType::kDelete, "key" + std::to_string(i), "").status.ok());
  }
  Run(kSecond);
  const int before = keys_;
  EXPECT_GT(FillUp(), before);
}

// The old values are answers. Together they are larger than the pool.
TEST_F(RoomTest, AnswersTakeNoRoomBehindAWriteThatTimedOut) {
  ClusterSetup setup;
  setup.shards = 1;
  setup.segment_bytes = 32 << 10;
  setup.segment_slots = 12;
  Form(1, setup);
  const std::string value(1000, 'v');
  ASSERT_TRUE(Put("key", value).ok());
  cluster_->network().CutLink(client_->node(), cluster_->server(0).node());
  ASSERT_TRUE(absl::IsDeadlineExceeded(Put("lost", "")));
  cluster_->network().HealAllLinks();
  Run(3 * kSecond);
  for (int i = 0; i < 500; ++i) {
    client::Operation swap{
        .type = OperationType::kPut, .key = "key", .value = value};
    swap.returns_old = true;
    ASSERT_EQ(Do(swap).status, absl::OkStatus()) << i;
  }
}

// The answers that are under way would fill several slots.
TEST_F(RoomTest, ManyAnswersAtOnceDoNotStopTheLog) {
  FormSmallPools(100);
  EXPECT_EQ(WriteAtOnce(OperationType::kPut, std::string(1000, 'w'), 2000),
            2000);
}

TEST_F(RoomTest, FullPoolsTakeManyDeletesThatReturnTheirValues) {
  FormSmallPools(1000);
  ASSERT_LT(keys_, 1000);
  EXPECT_EQ(WriteAtOnce(OperationType::kDelete, "", keys_), keys_);
  EXPECT_EQ(Put("key", "value"), absl::OkStatus());
}

// Each client dies after one write, and its session stays for a minute.
TEST_F(RoomTest, FullPoolsTakeDeletesAfterManyShortSessions) {
  FormSmallPools(1000);
  for (int i = 0; i < 3000; ++i) {
    client_ = cluster_->AddClient();
    ASSERT_TRUE(absl::IsNotFound(Do(OperationType::kDelete, "no", "").status))
        << i;
  }
  EXPECT_EQ(Do(OperationType::kDelete, "key0", "").status, absl::OkStatus());
}

TEST_F(RoomTest, FullCachesMakeRoomForOneMoreReplica) {
  FormTwoReplicasEach(/*evicts=*/true);
  const std::string value(8 << 10, 'v');
  for (int i = 0; i < 6000; ++i) {
    ASSERT_TRUE(Put("key" + std::to_string(i), value).ok());
  }
  Place(2);
  EXPECT_TRUE(operator_->Done());
}

TEST_F(RoomTest, DeletesMakeRoomForAReplicaThatLackedIt) {
  FormTwoReplicasEach(/*evicts=*/false);
  FillUp();
  Place(2);
  ASSERT_FALSE(operator_->Done());
  for (int i = 0; i < keys_; i += 2) {
    ASSERT_TRUE(
        Do(OperationType::kDelete, "key" + std::to_string(i), "").status.ok());
  }
  Run(20 * kSecond);
  EXPECT_TRUE(operator_->Done());
}

// Server 2 has three shards, so its pool is full long before the others.
TEST_F(RoomTest, ExpiryMakesRoomAtABackupWhileThePrimaryHasRoom) {
  FormTwoReplicasEach(/*evicts=*/false);
  Place(2);
  for (int refused = 0; refused < 300;) refused += !PutExpiring(1);
  Run(62 * kSecond);
  EXPECT_TRUE(PutExpiring(500));
}

TEST_F(RoomTest, ExpiryMakesRoomForALearnerWhileThePrimaryHasRoom) {
  FormTwoReplicasEach(/*evicts=*/false);
  ASSERT_TRUE(PutExpiring(3000));
  Place(2);
  ASSERT_FALSE(operator_->Done());
  Run(60 * kSecond);
  EXPECT_TRUE(operator_->Done());
}

// Servers 1 and 3 each keep their old log until the other has copied that
// shard, and neither has space for three.
TEST_F(RoomTest, ReleasedLogMakesRoomWhenTwoServersSwapShards) {
  FormTwoReplicasEach(/*evicts=*/false);
  ASSERT_TRUE(PutExpiring(3000));
  for (const size_t i : {0, 2}) cluster_->CrashServer(i, /*power=*/false);
  Run(2 * kSecond);
  // With one replica to be, server 2 needs no former member as a stand-in.
  cluster_->coordinator().Ask([](proto::StoredState* state) {
    for (const int shard : {0, 1}) {
      state->mutable_shards(shard)->clear_placed();
      state->mutable_shards(shard)->add_placed(shard == 0 ? 3 : 1);
    }
    return absl::StatusOr<std::string>("");
  });
  Run(kSecond);
  for (const size_t i : {0, 2}) cluster_->StartServer(i);
  Run(20 * kSecond);
  EXPECT_TRUE(operator_->Done()) << cluster_->coordinator().Warnings();
  EXPECT_EQ(cluster_->Failure(), "");
}

}  // namespace
}  // namespace whale::sim::room_test
