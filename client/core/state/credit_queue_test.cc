// How the shards of a server share the credits of its connection.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "common/hash.h"
#include "proto/shard_counts.h"

namespace whale::client::credit_queue_test {
namespace {

class CreditsTest : public CoreTest {
 protected:
  void Start(int shards) {
    fabric_.server(1).hello.credits = 256;
    core_->OnMap(MakeMap(1, 1, {1, 2, 3}, shards));
    GiveTicket();
  }
  std::string NewKeyOf(int shard) {
    while (true) {
      std::string key = std::to_string(++keys_);
      if (PlacementOf(core_->map()).ShardOf(key, HashKey(key)).value() == shard)
        return key;
    }
  }
  std::vector<SentRequest> Flood(int shard, int64_t timeout_ns = 5 * kSecond) {
    for (int i = 0; i < 300; ++i) Get(NewKeyOf(shard), timeout_ns);
    return Take();
  }

  int keys_ = 100'000;
};

TEST_F(CreditsTest, OnlyShardGetsAll) {
  Start(1);
  EXPECT_EQ(Flood(0).size(), 256U);
}

TEST_F(CreditsTest, StuckWritesLeaveAShareToEachOtherShard) {
  Start(3);
  for (int i = 0; i < 300; ++i) Put(NewKeyOf(0), "value");
  EXPECT_EQ(Take().size(), 248U);
  EXPECT_EQ(Flood(1).size(), 4U);
  EXPECT_GT(core_->NextDeadlineNs(), clock_.NowNs()) << "it would spin";
  const std::vector<SentRequest> healthy = Flood(2);
  ASSERT_EQ(healthy.size(), 4U);
  SentRequest last = healthy.back();
  for (int i = 4; i < 300; ++i) {
    Reply(last, wire::Result::kNotFound);
    const SentRequest next = TakeOne();
    ASSERT_EQ(next.header.shard, 2);
    ASSERT_GT(next.key, last.key);
    last = next;
  }
}

TEST_F(CreditsTest, SixteenOfManyShardsMayBeStuck) {
  Start(64);
  EXPECT_EQ(Flood(0).size(), 224U);
  for (int shard = 1; shard <= 16; ++shard) EXPECT_EQ(Flood(shard).size(), 2U);
  EXPECT_TRUE(Flood(17).empty());
}

TEST_F(CreditsTest, ShardsTakeTurns) {
  Start(2);
  const std::vector<SentRequest> sent = Flood(0);
  Flood(1);
  for (int i = 0; i < 64; ++i) Reply(sent[i], wire::Result::kNotFound);
  std::vector<int> counts(2);
  for (const SentRequest& request : Take()) ++counts[request.header.shard];
  EXPECT_EQ(counts, (std::vector{30, 30}));
}

TEST_F(CreditsTest, ExpiredRequestsCountUntilTheConnectionIsReplaced) {
  Start(2);
  Flood(0, 10 * kMs);
  Advance(20 * kMs);
  Get(NewKeyOf(0));
  Get(NewKeyOf(1));
  const SentRequest healthy = TakeOne();
  EXPECT_EQ(healthy.header.shard, 1);
  Reply(healthy, wire::Result::kNotFound);
  Advance(2 * kSecond);
  EXPECT_EQ(TakeRetry().header.shard, 0);
  EXPECT_EQ(fabric_.server(1).connects, 2U);
}

}  // namespace
}  // namespace whale::client::credit_queue_test
