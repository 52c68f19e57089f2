// Where messages are costly, news for which nobody waits is sent late. What
// that saves, and that those who do wait lose nothing. The baseline is a fabric
// whose messages are just cheap enough that all news is sent early.
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>

#include "sim/failover/health_fixture.h"

namespace whale::sim::late_news_test {
namespace {

class LateNewsTest : public HealthTest {
 protected:
  static ClusterSetup OverTcp(ClusterSetup setup = Usual()) {
    setup.network.news_delay_ns = kMillisecond;
    setup.by_value_max_bytes = ByValueMaxBytesOf("tcp");
    setup.has_shipped_inline_limit = true;
    return setup;
  }

  static ClusterSetup WithEarlyNews() {
    ClusterSetup setup = OverTcp();
    --setup.network.news_delay_ns;
    return setup;
  }

  // About 300 puts per second.
  void Trickle(int puts, size_t value_bytes = 100) {
    for (int i = 0; i < puts; ++i) {
      const std::string key = "key" + std::to_string(i % 500);
      ASSERT_EQ(Put(key, std::string(value_bytes, 'v')), absl::OkStatus());
      Run(world_->Between(0, 6 * kMillisecond));
    }
  }
  const node::Counters& CountersOf(uint32_t server) {
    return ServerOf(server).server()->counters();
  }
  // Work requests and messages of all servers.
  double SentPerPut(size_t value_bytes = 100) {
    constexpr int kPuts = 500;
    const auto sum = [this] {
      uint64_t count = 0;
      for (const uint32_t server : {1, 2, 3}) {
        const SimFabric::Sent& sent = ServerOf(server).fabric().sent();
        count += sent.requests + sent.messages;
      }
      return count;
    };
    const uint64_t before = sum();
    Trickle(kPuts, value_bytes);
    return static_cast<double>(sum() - before) / kPuts;
  }

  // `action` begins when the backups have come to rest. On average, it must
  // take at most 10 % longer than with early news.
  template <typename Action>
  void ExpectNoSlower(int runs, Action action) {
    ClusterSetup setup = OverTcp();
    const auto total_ns = [&] {
      int64_t sum_ns = 0;
      for (int seed = 1; seed <= runs; ++seed) {
        Start(setup, seed);
        Trickle(150);
        const int64_t begin_ns = world_->now_ns();
        action();
        sum_ns += world_->now_ns() - begin_ns;
      }
      return sum_ns;
    };
    const int64_t late_ns = total_ns();
    setup = WithEarlyNews();
    const int64_t early_ns = total_ns();
    EXPECT_LE(late_ns, early_ns + early_ns / 10);
  }
};

// A record and a cell for each backup, and the reply. Probes, grants and
// progress cells are the rest.
constexpr double kMaxSentPerPut = 5.75;

TEST_F(LateNewsTest, PutSendsLittleElseOnFreshAndCleanedPools) {
  ClusterSetup setup = OverTcp();
  setup.segment_slots = 12;
  Start(setup);
  EXPECT_LE(SentPerPut(), kMaxSentPerPut);
  Trickle(2000, 2000);  // more than the pools hold
  EXPECT_LE(SentPerPut(1000), kMaxSentPerPut);
}

TEST_F(LateNewsTest, PutSendsLittleElseOnFreshAndCleanedDisks) {
  constexpr double kFlushes = 4;
  ClusterSetup setup = OverTcp(WithDisks());
  setup.segment_slots = 12;
  Start(setup);
  EXPECT_LE(SentPerPut(), kMaxSentPerPut + kFlushes);
  Trickle(2000, 2000);
  EXPECT_LE(SentPerPut(1000), kMaxSentPerPut + kFlushes);
}

TEST_F(LateNewsTest, NewsIsEarlyOnCheapFabrics) {
  for (const ClusterSetup& setup : {Usual(), WithEarlyNews()}) {
    Start(setup);
    EXPECT_GT(SentPerPut(), kMaxSentPerPut + 2);
    ASSERT_TRUE(Put("key", "value").ok());
    Run(2 * kMillisecond);
    EXPECT_EQ(Get("key", 3).value_or(""), "value");
    EXPECT_EQ(CountersOf(3).commit_cell_reads, 0U);
  }
}

TEST_F(LateNewsTest, BackupGetsCommitsEarlyWhileItHasReaders) {
  Start(OverTcp());
  Trickle(150);
  for (int i = 0; i < 6; ++i) {
    const std::string value = std::to_string(i);
    ASSERT_TRUE(Put("key", value).ok());
    Run(2 * kMillisecond);
    EXPECT_EQ(Get("key", 3).value_or(""), value);
    // Only the first reader has to ask the primary.
    EXPECT_EQ(CountersOf(3).commit_cell_reads, 1U);
    Run(i < 3 ? kMillisecond : 59 * kSecond);
  }
  Run(12 * kSecond);
  EXPECT_LE(SentPerPut(), kMaxSentPerPut);
}

TEST_F(LateNewsTest, StaleReadsSeeTheLastPut) {
  Start(OverTcp());
  for (const int64_t lag_ms : {51, 2, 2}) {
    Trickle(150);
    const std::string value = std::to_string(world_->now_ns());
    ASSERT_TRUE(Put("key", value).ok());
    Run(lag_ms * kMillisecond);
    EXPECT_EQ(Do({.key = "key",
                  .read_level = client::ReadLevel::kStale,
                  .replica = 2})
                  .value,
              value);
  }
}

TEST_F(LateNewsTest, WatchIsNoSlower) {
  ExpectNoSlower(8, [this] {
    std::optional<client::OperationResult> part;
    client_->core()->ReadLog(
        0, Do({.key = "key0"}).watermark, 4096, kSecond,
        [&part](client::OperationResult&& result) { part = result; },
        /*wait_ms=*/1000);
    ASSERT_TRUE(Put("watched", "value").ok());
    while (!part) ASSERT_TRUE(world_->RunOne(world_->now_ns() + kSecond));
    EXPECT_NE(part->value.find("watched"), std::string::npos);
  });
}

TEST_F(LateNewsTest, WaitReplicatedIsNoSlower) {
  for (const size_t bytes : {100, 16 << 10}) {
    SCOPED_TRACE(bytes);
    const auto put_and_wait = [&] {
      ASSERT_TRUE(Put("key", std::string(bytes, 'v')).ok());
      EXPECT_TRUE(Do({.type = OperationType::kWaitReplicated}).status.ok());
    };
    ExpectNoSlower(16, put_and_wait);
  }
}

TEST_F(LateNewsTest, ChainDoesNotWaitForTheEndOfARest) {
  Start(OverTcp());
  for (int i = 0; i < 5; ++i) {
    Trickle(200);
    const uint64_t before = CountersOf(2).chain_bytes;
    ASSERT_TRUE(Put("key", std::string(16 << 10, 'v')).ok());
    Run(7 * kMillisecond);
    EXPECT_GT(CountersOf(2).chain_bytes, before);
  }
}

TEST_F(LateNewsTest, BurstAfterARestIsNoSlower) {
  ExpectNoSlower(8, [this] {
    for (int i = 0; i < 100; ++i) {
      PutAll({"a", "b", "c", "d", "e", "f"}, std::string(3000, 'v'));
    }
  });
}

TEST_F(LateNewsTest, FailoverIsNoSlower) {
  for (const uint32_t victim : {1, 3}) {
    SCOPED_TRACE(victim);
    ExpectNoSlower(16, [&] {
      cluster_->CrashServer(victim - 1, /*power=*/false);
      EXPECT_TRUE(Put("key", "value").ok());
    });
    ExpectNoSlower(16, [&] {
      Unplug(victim);
      AwaitExclusion(victim);
      EXPECT_FALSE(IsMember(victim));
    });
  }
}

}  // namespace
}  // namespace whale::sim::late_news_test
