// Pipelined reads are sent together, and must still look like single ones.
#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/prng.h"
#include "gateway/protocol/command.h"
#include "gateway/session/client_info.h"
#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::read_series_test {
namespace {

class ReadSeriesTest : public WorkerTest {
 protected:
  ReadSeriesTest() {
    store_.groups = {.shards = 1};
    Do({"mset", "a", "1", "b", "2", "empty", "", "medium",
        std::string(9000, 'm'), "long", std::string(50'000, 'l')});
    Say("hset hash f v");
    Do({"hset", "large", "f", "v", "filler", std::string(50'000, 'h')});
    shards_.stalled_prefix = "stalled";
    store_.gets = store_.batches = 0;
  }
  static std::string Gets(const std::vector<std::string>& keys) {
    std::string bytes;
    for (const std::string& key : keys) bytes += Encode({"GET", key});
    return bytes;
  }
  // Somebody else writes the key.
  void Change(const std::string& key, const std::string& value) {
    store_.values[key] = {value, ++store_.last_version};
  }
};

TEST_F(ReadSeriesTest, ReadsOfAllKindsLeaveTogetherAndNeedNoBatch) {
  Send("get a\nstrlen b\nttl a\nhget hash f\ntype hash\nscard absent\n");
  EXPECT_EQ(store_.in_flight(), 6u);
  EXPECT_EQ(Receive(), "$1\r\n1\r\n:1\r\n:-1\r\n$1\r\nv\r\n+hash\r\n:0\r\n");
  EXPECT_EQ(store_.gets, 6);
  EXPECT_EQ(store_.batches, 0);
}

TEST_F(ReadSeriesTest, ReplyThatIsOlderThanAnEarlierOneIsReadAgain) {
  Send("get a\nget b\n");
  ASSERT_TRUE(store_.RunOne());
  Change("b", "3");
  Change("a", "3");
  EXPECT_EQ(Receive(), "$1\r\n3\r\n$1\r\n3\r\n");
  // An absent key may just have been deleted.
  Send("get a\nget b\n");
  ASSERT_TRUE(store_.RunOne());
  Change("b", "4");
  store_.values.erase("a");
  ++store_.last_version;
  EXPECT_EQ(Receive(), "$-1\r\n$1\r\n4\r\n");
}

TEST_F(ReadSeriesTest, WriteOfAnotherKeyCostsNoRead) {
  Send("get a\nget b\n");
  ASSERT_TRUE(store_.RunOne());
  Change("other", "3");
  Receive();
  EXPECT_EQ(store_.gets, 2);
}

TEST_F(ReadSeriesTest, WatermarksDoNotCountAfterASplit) {
  Send("get a\nget b\n");
  store_.groups = {.shards = 2};
  EXPECT_EQ(Receive(), "$1\r\n1\r\n$1\r\n2\r\n");
  EXPECT_EQ(store_.gets, 3);
}

TEST_F(ReadSeriesTest, MGetIsOfOneMomentAtVersion21) {
  store_.cluster_version = kVersion22 - 1;
  Send("mget a b\n");
  ASSERT_TRUE(store_.RunOne());
  Change("a", "3");
  Change("b", "3");
  EXPECT_EQ(Receive(), "*2\r\n$1\r\n3\r\n$1\r\n3\r\n");
  EXPECT_EQ(stats().hits.value(), 2u);
}

TEST_F(ReadSeriesTest, HotKeyIsReadLastAlsoBesideALongValue) {
  store_.cluster_version = kVersion22 - 1;  // it has no snapshots
  store_.max_shared_bytes = 100;
  Change("long", std::string(101, 'v'));
  Send("mget hot long a b c d e f g h\r\n");
  for (int i = 0; i < 500 && store_.RunFirst(); ++i) Change("hot", "1");
  EXPECT_EQ(store_.in_flight(), 0u);
  EXPECT_THAT(Receive(), testing::StartsWith("*10\r\n$1\r\n1\r\n$101\r\n"));
}

TEST_F(ReadSeriesTest, LongMGetHasTheLimitsOfASnapshot) {
  facts_.refuses_cross_group = true;
  std::vector<std::string> mget = {"mget"};
  for (int i = 0; i < 2000; ++i) {
    mget.push_back(absl::StrCat("k", i));
    Change(mget.back(), std::string(40'000, 'v'));
  }
  EXPECT_THAT(Do(mget), testing::StartsWith("-CROSSSLOT this is too large"));
  mget.resize(500);
  EXPECT_THAT(Do(mget), testing::StartsWith("*499\r\n"));
  mget.resize(2 + wire::kMaxSnapshotNames);
  for (size_t i = 1; i < mget.size(); ++i) mget[i] = absl::StrCat("absent", i);
  EXPECT_THAT(Do(mget), testing::StartsWith("-CROSSSLOT this is too large"));
}

TEST_F(ReadSeriesTest, PrimaryStillSelectsFromLargeHashes) {
  Say("hget large f");
  store_.gets = 0;
  Send("get a\nhget large f\n");
  EXPECT_EQ(store_.in_flight(), 2u);
  ASSERT_TRUE(store_.RunOne());
  store_.values.erase("large");
  Change("a", "3");
  EXPECT_EQ(Receive(), "$1\r\n3\r\n$-1\r\n");
  EXPECT_EQ(store_.gets, 1);
}

TEST_F(ReadSeriesTest, EachGetHasItsOwnReplyErrorAndCounts) {
  Session& client = Arrive(Gets({"a", "hash", "stalled", "absent", "b"}));
  EXPECT_THAT(DescribeClient(client),
              testing::HasSubstr("tot-cmds=5 running=5"));
  Serve();
  EXPECT_EQ(CodesOf(client), "$1 1 -WRONGTYPE");
  Pass(4500);
  EXPECT_EQ(CodesOf(client), "$1 1 -WRONGTYPE -TRYAGAIN $-1 $1 2");
  const CommandStats& gets = stats().commands[IndexOf(*FindCommand("get"))];
  EXPECT_EQ(gets.calls.value(), 5u);
  EXPECT_EQ(gets.failed.value(), 2u);
  EXPECT_EQ(stats().hits.value(), 3u);
  EXPECT_EQ(stats().misses.value(), 1u);
}

TEST_F(ReadSeriesTest, GivingUpRepliesToEachGet) {
  Session& client = Arrive(Gets({"a", "stalled", "a"}));
  Serve();
  client.GiveUp();
  Pass(4500);
  EXPECT_EQ(CodesOf(client), "$1 1 -UNCERTAIN -UNCERTAIN");
  EXPECT_TRUE(client.is_idle());
}

TEST_F(ReadSeriesTest, SlowLogHasAnEntryForEachGet) {
  facts_.slow_ns = 1;
  Arrive(Gets({"a", "b"}));
  Pause(100);
  Serve();
  const auto items = facts_.slow_log.Items();
  ASSERT_EQ(items.size(), 2u);
  EXPECT_THAT(items[0].words, testing::ElementsAre("get", "b"));
  EXPECT_THAT(items[1].words, testing::ElementsAre("get", "a"));
}

TEST_F(ReadSeriesTest, ClientThatNeverReadsHoldsLittle) {
  for (const size_t bytes : {8000, 30'000, 600'000}) {
    for (const char* between : {"", "incr n\r\n"}) {
      Do({"set", "k", std::string(bytes, 'v')});
      Connect(&database_);
      std::string pipeline;
      for (int i = 0; i < 1024; ++i) pipeline += Gets({"k"}) + between;
      Send(pipeline);
      EXPECT_LE(store_.in_flight(), kMaxKeysInFlight);
      while (store_.RunOne()) ASSERT_LT(session_->held_bytes(), 4u << 20);
      session_->Abandon();
      Serve();
      EXPECT_TRUE(session_->is_idle());
      Connect(&database_);
    }
  }
}

TEST_F(ReadSeriesTest, RandomPipelinesEqualSingleCommands) {
  const std::string keys[] = {"a",      "b",    "empty", "absent",
                              "medium", "long", "hash"};
  const char* const others[] = {"incr a\r\n",
                                "del b\r\n",
                                "select 1\r\n",
                                "select 0\r\n",
                                "mget a long hash medium absent\r\n",
                                "hget large f\r\n",
                                "multi\r\n",
                                "exec\r\n"};
  const auto before = store_.values;
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    Prng random(seed);
    facts_.max_reply_bytes = seed % 3 == 0 ? 64 : 1 << 20;
    std::vector<std::string> commands;
    for (int i = 0; i < 60; ++i) {
      if (random.Chance(0.1)) commands.emplace_back(others[random.Below(8)]);
      commands.push_back(
          Gets({keys[random.Below(random.Chance(0.2) ? 7 : 4)]}));
    }
    const auto replies_to = [&](const std::vector<std::string>& packets) {
      store_.values = before;
      Session& client = Arrive("");
      client.protocol_version = seed % 2 == 0 ? 2 : 3;
      std::string replies;
      for (const std::string& packet : packets) {
        client.parser().Append(packet);
        for (int turn = 0;
             turn < 10'000 && (client.has_input() || !client.is_done());
             ++turn) {
          client.Run();
          budget_.Grant();
          random.Chance(0.5) ? store_.RunOne() : store_.RunFirst();
          replies += std::exchange(client.output(), {});
        }
      }
      return replies;
    };
    ASSERT_TRUE(replies_to(commands) ==
                replies_to({absl::StrJoin(commands, "")}))
        << "seed " << seed;
    ASSERT_EQ(budget_.used_bytes(), 0u);
  }
}

}  // namespace
}  // namespace whale::gateway::read_series_test
