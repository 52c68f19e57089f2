// Transactions that collect a counter while others increment it.
#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "common/units.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::replay_test {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

class ReplayTest : public SessionTest {
 protected:
  // Sets the key to 1. Somebody increments it just before so many writes.
  void Count(const std::string& counter, int times) {
    store_.values[counter] = {.value = "1", .version = ++store_.last_version};
    store_.before_write = [=, this](const std::string& key) mutable {
      if (key != counter || times-- <= 0) return;
      store_.values[key] = {
          .value = std::to_string(std::stoi(store_.values[key].value) + 1),
          .version = ++store_.last_version};
    };
    store_.writes = store_.gets = 0;
  }
};

TEST_F(ReplayTest, ReadAndTheWriteThatResetsItLoseNoCount) {
  store_.groups.key_tags = true;
  for (std::vector<std::string> lines : std::vector<std::vector<std::string>>{
           {"get n", "del n"},
           {"get n", "set n 0"},
           {"getex n", "del n"},
           {"get n", "ttl n", "expire n 9", "unlink n"},
           {"mget n a{n}", "del a{n} n"},
           {"get n", "get a{n}", "del a{n}", "del n"}}) {
    Count("n", 1);
    lines.insert(lines.begin(), "get other");
    lines.emplace_back("srem index n");
    EXPECT_THAT(Exec(lines), HasSubstr("$1\r\n2\r\n")) << lines[2];
  }
}

TEST_F(ReplayTest, OtherCommandsGainNoConflict) {
  facts_.max_losing_time = absl::ZeroDuration();
  for (const char* write :
       {"incr n", "append n 0", "expire n 9", "set n 0 nx"}) {
    Count("n", 100);
    EXPECT_THAT(Exec({"set n 1", "get n", write, "set other 1"}),
                EndsWith("+OK\r\n"));
    EXPECT_EQ(store_.writes, 2) << write;
  }
}

TEST_F(ReplayTest, BusyCounterIsCollectedByOneRequest) {
  facts_.max_losing_time = absl::ZeroDuration();
  Count("n", 100);
  EXPECT_EQ(Exec({"get n", "del n"}), "*2\r\n$1\r\n2\r\n:1\r\n");
  Count("n", 100);
  EXPECT_EQ(Exec({"get n", "del n", "del other"}),
            "*3\r\n$1\r\n2\r\n:1\r\n:0\r\n");
  EXPECT_EQ(store_.gets, 0);
  Count("n", 100);
  EXPECT_THAT(Exec({"get n", "set n 0"}), HasSubstr("GETDEL, GETSET"));
}

TEST_F(ReplayTest, GetAndDelAlsoDeleteWhatOneRequestCannotReturn) {
  Say("hset k f v");
  EXPECT_THAT(Exec({"get k", "del k"}), EndsWith("kind of value\r\n:1\r\n"));
  Do({"set", "k", std::string(kMaxOldValueBytes + 1, 'v')});
  EXPECT_THAT(Exec({"get k", "del k"}), EndsWith("vv\r\n:1\r\n"));
  EXPECT_EQ(Exec({"get k", "del k"}), "*2\r\n$-1\r\n:0\r\n");
}

TEST_F(ReplayTest, NextCommandFollowsAReplayThatBeginsLate) {
  Send("multi\nincr a\neval \"return redis.call('dbsize')\" 0\nexec\nget a\n");
  EXPECT_THAT(Receive(), EndsWith("*2\r\n:1\r\n:1\r\n$1\r\n1\r\n"));
}

TEST_F(ReplayTest, NoWriteOfAnUncertainStepCountsAsSkipped) {
  Say("hset k n 1");
  store_.next_write_answer = absl::DeadlineExceededError("x");
  EXPECT_THAT(
      Exec({"hget k n", "hdel k n", "incr other"}),
      HasSubstr("*3\r\n-UNCERTAIN x\r\n-UNCERTAIN x\r\n-TRYAGAIN skipped"));
  EXPECT_TRUE(store_.values.empty());
}

TEST_F(ReplayTest, SetsOfAGroupShareABatchAndKeepOrderAndReplies) {
  store_.groups.key_tags = true;
  Say("select 1");
  for (const bool merges : {true, false}) {
    facts_.merges_writes = merges;
    store_.batches = 0;
    std::string order;
    store_.before_write = [&](const std::string& key) { order += key.back(); };
    EXPECT_EQ(
        Exec({"set {t}c 1", "setex {t}x 0 1", "set {t}a 1 ex 9",
              "psetex {t}b 9000 1", "set z 1", "set {t}d 1", "set {t}d 2 nx"}),
        "*7\r\n+OK\r\n-ERR invalid expire time in 'setex' "
        "command\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n$-1\r\n");
    EXPECT_EQ(order, merges ? "cabzd" : "cabzdd");
    EXPECT_EQ(store_.batches, 1);
  }
}

TEST_F(ReplayTest, SetsBeyondOneBatchTakeAFew) {
  store_.groups = {.shards = 1};
  std::vector<std::string> sets(4200);
  for (size_t i = 0; i < sets.size(); ++i)
    sets[i] = absl::StrCat("set k", i, " ", std::string(1000, 'v'));
  EXPECT_EQ(std::ranges::count(Exec(sets), '+'), 4200);
  EXPECT_EQ(store_.values.size(), 4200u);
  EXPECT_EQ(store_.batches, 5);
}

TEST_F(ReplayTest, SharedSetsFailAsSingleOnesUnlessTheyAreUncertain) {
  store_.groups.key_tags = true;
  const std::vector<std::string> sets = {"set {t}a 1", "set {t}b 1", "set z 1"};
  store_.next_write_answer = absl::DeadlineExceededError("x");
  EXPECT_THAT(Exec(sets),
              HasSubstr("-UNCERTAIN x\r\n-UNCERTAIN x\r\n-TRYAGAIN skipped"));
  store_.next_write_answer = absl::UnavailableError("x");
  EXPECT_THAT(Exec(sets),
              HasSubstr("*3\r\n-TRYAGAIN_ALONE x\r\n-TRYAGAIN skipped"));
  store_.before_write = [this](const std::string& key) {
    if (key == "{t}b")
      store_.next_write_answer = absl::ResourceExhaustedError("x");
  };
  EXPECT_THAT(Exec(sets), HasSubstr("*3\r\n+OK\r\n-OOM x\r\n-OOM skipped"));
}

TEST_F(ReplayTest, BulkRunsAsAPipelineWithItsLastWriteLast) {
  for (const auto& [bulk, together] : {std::pair{0, 1u}, {6, 1u}, {5, 2u}}) {
    facts_.bulk_multi = bulk;
    store_.values.clear();
    store_.before_write = [this](const std::string& key) {
      EXPECT_TRUE(key != "done" || store_.in_flight() == 0);
      EXPECT_EQ(store_.values.contains("done"), key == "after");
    };
    Send(
        "multi\nset a 1\nhset b f 1\nincr a\nset done 1\nget a\nexec\nset "
        "after 1\n");
    EXPECT_EQ(store_.in_flight(), together) << bulk;
    EXPECT_THAT(Receive(),
                EndsWith("*5\r\n+OK\r\n:1\r\n:2\r\n+OK\r\n$1\r\n2\r\n+OK\r\n"));
  }
}

}  // namespace
}  // namespace whale::gateway::replay_test
