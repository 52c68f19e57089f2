// Commands, transactions and scripts on several keys of one group. The property
// test checks their isolation.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/units.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::groups_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class GroupsTest : public SessionTest {
 protected:
  GroupsTest() { store_.groups = {.shards = 1}; }

  std::string Eval(const std::string& script) {
    return Do({"eval", script, "0"});
  }
};

TEST_F(GroupsTest, WritesThatReadNothingTakeOneRequest) {
  EXPECT_EQ(Say("mset a 1 b 2 a 3"), "+OK\r\n");
  EXPECT_EQ(Exec({"set b 5 ex 100", "incr b", "set c 1"}),
            "*3\r\n+OK\r\n:6\r\n+OK\r\n");
  EXPECT_EQ(store_.gets, 0);
  EXPECT_EQ(store_.batches, 2);
  EXPECT_EQ(Say("mget a b"), "*2\r\n$1\r\n3\r\n$1\r\n6\r\n");
  EXPECT_EQ(store_.batches, 2);
  EXPECT_EQ(facts_.cross_group_commands, 0U);
}

TEST_F(GroupsTest, TagsMakeGroupsAlsoAcrossDatabases) {
  store_.groups = {.shards = 3, .key_tags = true};
  facts_.refuses_cross_group = true;
  EXPECT_EQ(Say("mset {u}a 1 {u}b 2"), "+OK\r\n");
  EXPECT_EQ(Say("copy {u}a {u}a db 2"), ":1\r\n");
  EXPECT_THAT(Say("mset {u}a 1 {v}b 2"), StartsWith("-CROSSSLOT"));
  EXPECT_THAT(Do({"eval", "redis.call('del', '{u}a', '{v}b')", "0"}),
              StartsWith("-CROSSSLOT"));
  EXPECT_EQ(store_.values.size(), 3U);
}

TEST_F(GroupsTest, WatchNoticesAnAbsentKeyThatCameAndWent) {
  for (const char* line : {"set k 1", "set other 1", "ping"}) {
    Say("watch k");
    OtherSays("set k 5");
    OtherSays("del k");
    EXPECT_EQ(Exec({line}), "*-1\r\n") << line;
  }
  Say("watch k other");
  OtherSays("del k third");
  OtherSays("set third 1");
  EXPECT_EQ(Exec({"incr third"}), "*1\r\n:2\r\n");
}

TEST_F(GroupsTest, ScriptGetsItsUndeclaredKeysInOneRoundTrip) {
  Send(Encode(
      {"eval", "for i = 1, 100 do redis.call('incr', 'k' .. i) end", "0"}));
  EXPECT_EQ(store_.in_flight(), 1U);
  EXPECT_EQ(Receive(), "$-1\r\n");
  EXPECT_EQ(store_.values.size(), 100U);
  EXPECT_EQ(store_.batches, 1);
}

TEST_F(GroupsTest, ScriptDoesNotReplyAnErrorFromReadsOfTwoMoments) {
  store_.cluster_version = kVersion22 - 1;  // it has no snapshots
  Say("mset a 1 b 1");
  const char* const script =
      "assert(redis.call('get', 'a') == redis.call('get', 'b')) return 1";
  Send(Encode({"eval", script, "2", "a", "b"}));
  ASSERT_TRUE(store_.RunOne());
  OtherSays("mset a 2 b 2");
  EXPECT_EQ(Receive(), ":1\r\n");
}

TEST_F(GroupsTest, ScriptsOnTheSameKeysWriteAndFailAlone) {
  for (const char* declared : {"0", "1", "2"}) {
    Say("mset a 0 b 0");
    store_.gets = store_.batches = 0;
    const auto add = [declared](const std::string& then) {
      return Encode(
          {"eval", "redis.call('incr', 'a') " + then, declared, "a", "b"});
    };
    std::vector<std::string> scripts(16, add("redis.call('incr', 'b')"));
    Together(scripts);
    EXPECT_EQ(store_.batches, 16);
    EXPECT_LE(store_.gets, 2 * 16);
    scripts[7] = add("redis.call('flushall')");
    EXPECT_THAT(Together(scripts), HasSubstr("-CROSSSLOT"));
    EXPECT_EQ(Say("mget a b"), "*2\r\n$2\r\n31\r\n$2\r\n31\r\n");
  }
}

TEST_F(GroupsTest, StepsOnOneKeyMergeUnlessThatIsTurnedOff) {
  for (const char* line : {"INCR n\r\n", "SET s v\r\n", "HINCRBY h f 1\r\n"}) {
    for (const bool merges : {true, false}) {
      facts_.merges_writes = merges;
      store_.writes = 0;
      Together(std::vector<std::string>(10, line));
      EXPECT_EQ(store_.writes < 10, merges) << line;
    }
  }
}

TEST_F(GroupsTest, GatewayWithABacklogLetsAnotherOneWrite) {
  const std::string script =
      Encode({"eval", "redis.call('incr', 'a') return redis.call('incr', 'b')",
              "2", "a", "b"});
  std::vector<std::unique_ptr<Session>> backlog(200);
  for (auto& client : backlog) client = Other(script, &database_);
  Database elsewhere(&store_);
  const auto late = Other(script, &elsewhere);
  while (store_.RunFirst()) {
  }
  EXPECT_LT(std::stoi(late->output().substr(1)), 20);
  EXPECT_EQ(store_.values["a"].value, "201");
}

TEST_F(GroupsTest, WatchNoticesAKeyThatCameAndWentInOneTransaction) {
  for (const char* create : {"set k 5", "incr k", "sadd k m"}) {
    Say("watch k");
    OtherSays(absl::StrCat("multi\r\n", create, "\r\ndel k\r\nexec"));
    EXPECT_EQ(Exec({"set other 1"}), "*-1\r\n") << create;
  }
  Say("watch k");
  OtherSays("multi\r\ndel k\r\ndel k\r\nexec");
  EXPECT_EQ(Exec({"set other 1"}), "*1\r\n+OK\r\n");
}

TEST_F(GroupsTest, TimeOfAScriptIsNotBeforeWhatItReads) {
  Say("set declared 1");
  Send(Encode({"eval",
               "local t = redis.call('time') return t[1] * 1e6 + t[2] >= "
               "tonumber(redis.call('get', 'at') or 0)",
               "1", "declared"}));
  ASSERT_TRUE(store_.RunOne());
  absl::SleepFor(absl::Milliseconds(1));
  store_.values["at"] = {absl::StrCat(absl::ToUnixMicros(absl::Now())),
                         ++store_.last_version};
  EXPECT_EQ(Receive(), ":1\r\n");
}

TEST_F(GroupsTest, FullPoolRefusesOnlyTheStepsThatNeedSpace) {
  Say("mset a 1 b 1");
  store_.is_full = true;
  EXPECT_EQ(Together({"DEL a b\r\n", "HSET a f v\r\n"}), ":2\r\n-OOM full\r\n");
}

TEST_F(GroupsTest, CommandsOnManyKeysEndBesideAKeyThatNeverRests) {
  for (const auto& [line, reply] : {std::pair{"mget a b", "*2\r\n"},
                                    {"exists a b", ":2\r\n"},
                                    {"del a b", ":2\r\n"}}) {
    Say("mset a 1 b 1");
    Send(absl::StrCat(line, "\r\n"));
    for (int i = 0; i < 20 && store_.RunFirst(); ++i) {
      store_.values["a"].version = ++store_.last_version;
    }
    EXPECT_THAT(session_->output(), StartsWith(reply)) << line;
    Receive();
  }
}

TEST_F(GroupsTest, ScriptRepeatsItsRandomChoicesAndTimes) {
  Eval(
      "for i = 1, 999 do redis.call('sadd', 's', i) redis.call('set', i, 1) "
      "end");
  store_.gets = 0;
  EXPECT_EQ(
      Eval("redis.call('get', math.random(1e9) .. redis.call('time')[2]) "
           "return redis.call('del', unpack(redis.call('spop', 's', 9)))"),
      ":9\r\n");
  EXPECT_LE(store_.gets, 13);  // each round that finds keys renews the time
}

TEST_F(GroupsTest, AllRunsOfAScriptShareItsTime) {
  Eval("for i = 1, 2000 do redis.call('set', i, i + 1) end");
  facts_.script_timeout = absl::Milliseconds(20);
  store_.gets = 0;
  // Each run is well within the limit, and finds one more key.
  EXPECT_THAT(Eval("for i = 1, 1e5 do end local key = 1 "
                   "while key do key = redis.call('get', key) end"),
              HasSubstr("time limit"));
  EXPECT_LT(store_.gets, 500);
}

// It would reach its time limit if each command decoded or copied the value.
// The limit has room for a build with sanitizers.
TEST_F(GroupsTest, LoopsOverOneValueAreLinear) {
  facts_.script_timeout = absl::Minutes(2);
  EXPECT_EQ(Eval("local c = redis.call for i = 1, 4e4 do c('hset', 'h', i, i) "
                 "c('sadd', 's', i) end for i = 1, 39999 do c('hdel', 'h', i) "
                 "c('smove', 's', 't', i) c('spop', 't') end "
                 "return c('hlen', 'h') + c('scard', 's')"),
            ":2\r\n");
}

TEST_F(GroupsTest, SplitDuringABatchPartsItsKeys) {
  for (const auto& [request, reply] :
       {std::pair{"MSET a 1 b 2\r\n", "+OK\r\n"},
        {"MULTI\r\nINCR a\r\nINCR b\r\nEXEC\r\n", "*2\r\n:2\r\n:3\r\n"},
        {"EVAL return(1) 2 a b\r\n", "-CROSSSLOT"}}) {
    store_.groups = {.shards = 1};
    Send(request);
    store_.groups = {.shards = 2};
    EXPECT_THAT(Receive(), HasSubstr(reply));
  }
  EXPECT_EQ(facts_.cross_group_commands, 2U);
}

TEST_F(GroupsTest, TwentyThousandKeysOrCommandsAreAtomic) {
  facts_.refuses_cross_group = true;
  facts_.script_timeout = absl::Minutes(2);
  constexpr int kKeys = 20'000;
  std::vector<std::string> mset = {"mset"};
  std::vector<std::string> keys;
  std::string transaction = "multi\n";
  for (int i = 0; i < kKeys; ++i) {
    keys.push_back(absl::StrCat("user:", i));
    mset.insert(mset.end(), {keys.back(), "1"});
    absl::StrAppend(&transaction, "incr ", keys.back(), "\n");
  }
  const auto on_all = [&](std::vector<std::string> words) {
    words.insert(words.end(), keys.begin(), keys.end());
    return Do(words);
  };
  EXPECT_EQ(Do(mset), "+OK\r\n");
  Send(transaction + "exec\n");
  EXPECT_THAT(Receive(), HasSubstr("*20000\r\n:2\r\n"));
  EXPECT_EQ(
      on_all({"eval", "for _, k in ipairs(KEYS) do redis.call('incr', k) end",
              "20000"}),
      "$-1\r\n");
  EXPECT_THAT(on_all({"mget"}), StartsWith("*20000\r\n$1\r\n3\r\n"));
  EXPECT_EQ(on_all({"exists"}), ":20000\r\n");
  EXPECT_EQ(on_all({"watch"}), "+OK\r\n");
  EXPECT_EQ(Exec({"set other 1"}), "*1\r\n+OK\r\n");
  EXPECT_EQ(on_all({"del"}), ":20000\r\n");
  EXPECT_EQ(store_.batches, 5);
}

TEST_F(GroupsTest, DelOfManyLongValuesIsAtomic) {
  facts_.refuses_cross_group = true;
  std::vector<std::string> del = {"del"};
  for (int i = 0; i < 20; ++i) {
    del.push_back(absl::StrCat(i));
    store_.values[del.back()] = {std::string(kMaxValueBytes, 'v'),
                                 ++store_.last_version};
  }
  EXPECT_EQ(Do(del), ":20\r\n");
}

TEST_F(GroupsTest, TransactionOfOneCommandRunsAsThatCommand) {
  facts_.refuses_cross_group = true;
  Say("set a 1");
  EXPECT_EQ(Exec({"keys *"}), "*1\r\n*1\r\n$1\r\na\r\n");
  EXPECT_EQ(Exec({"dbsize"}), "*1\r\n:1\r\n");
  EXPECT_THAT(Exec({"info server"}), StartsWith("*1\r\n$"));
}

TEST_F(GroupsTest, RefusalNamesItsCauseAndItsFix) {
  facts_.refuses_cross_group = true;
  const std::string half(kMaxValueBytes / 2, 'v');
  const auto names = [](const char* cause) {
    return testing::AllOf(StartsWith("-CROSSSLOT"), HasSubstr(cause),
                          HasSubstr("pipeline(transaction=False)"));
  };
  EXPECT_THAT(Exec({"set a " + half, "set b " + half}), names("4 MiB"));
  EXPECT_THAT(Exec({"set a 1", "dbsize"}), names("all keys"));
  store_.groups = {.shards = 2, .key_tags = true};
  EXPECT_THAT(Exec({"set {t}a " + half, "set {t}b " + half}), names("4 MiB"));
  EXPECT_THAT(Exec({"set a 1", "set b 1"}), names("{tag}"));
  EXPECT_THAT(Say("del a b"), names("{tag}"));
  EXPECT_EQ(store_.writes, 0);
}

TEST_F(GroupsTest, ScriptMayDeclareAKeyThatItNeverUses) {
  for (const uint32_t shards : {1, 3}) {
    store_.groups = {.shards = shards};
    store_.values.clear();
    const std::string count =
        Encode({"eval", "return redis.call('incr', KEYS[1] .. KEYS[2])", "2",
                "", "n"});
    Send(absl::StrCat(count, count, "multi\n", count, count, "exec\n"));
    EXPECT_EQ(Receive(),
              ":1\r\n:2\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:3\r\n:4\r\n");
    EXPECT_EQ(Do({"eval", "return #KEYS[1]", "1", std::string(5000, 'k')}),
              ":5000\r\n");
    EXPECT_THAT(Do({"eval", "return redis.call('incr', KEYS[1])", "1", ""}),
                HasSubstr("the key has 0 bytes"));
  }
}

TEST_F(GroupsTest, AboveTheLimitsOfABatchIsAsAcrossGroups) {
  const std::string half(kMaxValueBytes / 2, 'v');
  EXPECT_EQ(Do({"mset", "a", half, "b", half}), "+OK\r\n");
  EXPECT_EQ(Exec({"append a x", "append b x"}),
            "*2\r\n:2097153\r\n:2097153\r\n");
  std::vector<std::string> exists = {"exists", "a"};
  for (size_t i = 0; i < wire::kMaxSnapshotNames; ++i)
    exists.push_back(absl::StrCat(i));
  EXPECT_EQ(Do(exists), ":1\r\n");
  EXPECT_EQ(facts_.cross_group_commands, 3U);

  store_.writes = 0;
  constexpr char kLimits[] = "-ERR an atomic step on several keys may read";
  Say("watch a");
  EXPECT_THAT(Exec({"append a x", "append b x"}), StartsWith(kLimits));
  EXPECT_THAT(
      Do({"eval", "for i = 1, 5000 do redis.pcall('set', i .. ARGV[1], i) end",
          "0", std::string(1000, 'k')}),
      StartsWith(kLimits));
  facts_.refuses_cross_group = true;
  EXPECT_THAT(Do({"mset", "a", half, "b", half}), StartsWith("-CROSSSLOT"));
  EXPECT_THAT(Exec({absl::StrCat("mset a ", half, " b ", half)}),
              HasSubstr("-CROSSSLOT"));
  EXPECT_EQ(store_.writes, 0);
}

TEST_F(GroupsTest, SortFindsWeightsInItsGroup) {
  Send(
      "SADD s a b c\r\nHSET w:a n 10\r\nHSET w:b n 9\r\nSET v:b x\r\n"
      "SORT s BY w:*->n LIMIT 1 5 GET # GET v:*\r\n");
  EXPECT_EQ(Receive(),
            ":3\r\n:1\r\n:1\r\n+OK\r\n"
            "*4\r\n$1\r\nb\r\n$1\r\nx\r\n$1\r\na\r\n$-1\r\n");
  store_.groups = {.shards = 3};
  EXPECT_THAT(Say("sort s by w:*->n"), StartsWith("-CROSSSLOT"));
}

TEST_F(GroupsTest, BatchWithAnUnknownOutcomeIsNotRepeated) {
  store_.next_write_answer = absl::DeadlineExceededError("unknown");
  EXPECT_EQ(Exec({"incr a", "incr b"}), "-UNCERTAIN unknown\r\n");
  EXPECT_EQ(Exec({"incr a", "incr b"}), "*2\r\n:2\r\n:2\r\n");
}

}  // namespace
}  // namespace whale::gateway::groups_test
