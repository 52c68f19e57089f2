// Scripts with many undeclared keys take few runs, or are refused.
#include "gateway/draft/guesses.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::guesses_test {
namespace {

class GuessesTest : public SessionTest {
 protected:
  GuessesTest() {
    store_.groups = {.shards = 1};
    facts_.script_timeout = absl::Hours(1);
  }
  void Set(const std::string& key, const std::string& value) {
    store_.values[key] = {value, ++store_.last_version};
  }
  // The store replies to all waiting requests in one round trip.
  std::string Eval(const std::string& script,
                   std::vector<std::string> words = {}) {
    words.insert(words.begin(), {"eval", script, "0"});
    Send(Encode(words));
    for (round_trips_ = 0; store_.in_flight() > 0; ++round_trips_) {
      for (size_t left = store_.in_flight(); left > 0; --left)
        store_.RunFirst();
    }
    return Receive();
  }

  int round_trips_ = 0;
};

TEST_F(GuessesTest, SumTakesFewRoundTripsAndReadsEachKeyOnce) {
  for (int i = 1; i <= 2000; ++i) Set(absl::StrCat("k", i), absl::StrCat(i));
  EXPECT_EQ(Eval("local sum = 0 for i = 1, 2000 do "
                 "sum = sum + redis.call('get', 'k' .. i) end "
                 "redis.call('set', 'sum', sum) return sum"),
            ":2001000\r\n");
  EXPECT_EQ(store_.values.at("sum").value, "2001000");
  EXPECT_LT(round_trips_, 20);
  EXPECT_EQ(store_.gets, 2000);
}

TEST_F(GuessesTest, LoopOverArgumentsFindsAllKeysInItsSecondRun) {
  std::vector<std::string> ids;
  for (int i = 1; i <= 250; ++i) {
    ids.push_back(absl::StrCat(i));
    Set(absl::StrCat("k", i), ids.back());
  }
  EXPECT_EQ(Eval("local sum = 0 for _, id in ipairs(ARGV) do "
                 "sum = sum + redis.call('get', 'k' .. id) end return sum",
                 ids),
            ":31375\r\n");
  EXPECT_EQ(round_trips_, 2);
  EXPECT_EQ(store_.gets, 250);
}

TEST_F(GuessesTest, KeysOfAnotherTypeDoNotTakeARoundTripEach) {
  Set("limit", "5");
  const std::string script =
      "local n = redis.call('get', 'limit') + 0 for i = 1, 20 do "
      "n = n + redis.call('hlen', 'h' .. i) end return n";
  EXPECT_EQ(Eval(script), ":5\r\n");
  EXPECT_EQ(round_trips_, 2);
  EXPECT_EQ(Eval(script, std::vector<std::string>(20, "x")), ":5\r\n");
  EXPECT_EQ(round_trips_, 3);
}

TEST_F(GuessesTest, LoopMayUseKeysOfSeveralKinds) {
  for (int i = 1; i <= 300; ++i) {
    Set(absl::StrCat("user:", i, ":json"), R"({"a":{"b":1}})");
    Set(absl::StrCat("user:", i, ":score"), "10");
    Say(absl::StrCat("hset cart:", i, " items 100"));
  }
  EXPECT_EQ(
      Eval("local sum = 0 for i = 1, 300 do local u = 'user:' .. i "
           "sum = sum + cjson.decode(redis.call('get', u .. ':json')).a.b "
           "sum = sum + redis.call('get', u .. ':score') "
           "sum = sum + redis.call('hget', 'cart:' .. i, 'items') "
           "end return sum"),
      ":33300\r\n");
  EXPECT_LT(round_trips_, 20);
}

TEST_F(GuessesTest, LoopEndsAtAnAbsentKeyAndWritesNoGuess) {
  for (int i = 1; i <= 500; ++i) Set(absl::StrCat("k", i), absl::StrCat(i));
  EXPECT_EQ(Eval("local i = 1 while redis.call('exists', 'k' .. i) == 1 do "
                 "redis.call('append', 'k' .. i, '!') i = i + 1 end return i"),
            ":501\r\n");
  EXPECT_LT(round_trips_, 30);
  EXPECT_EQ(store_.values.size(), 500u);
  EXPECT_EQ(store_.values.at("k499").value, "499!");
}

TEST_F(GuessesTest, KeysThatOnlyAGuessHasWantedBreakNoLimitOnKeys) {
  constexpr size_t kKeys = kMaxKeysOfStep * 3 / 4;
  for (size_t i = 1; i <= kKeys; ++i) Set(absl::StrCat("k", i), "v");
  EXPECT_EQ(Eval("local i = 1 while redis.call('get', 'k' .. i) do i = i + 1 "
                 "end return i"),
            absl::StrCat(":", kKeys + 1, "\r\n"));
}

TEST_F(GuessesTest, KeysThatOnlyAGuessHasWantedBreakNoLimit) {
  for (int i = 1; i <= 20; ++i) Set(absl::StrCat("k", i), "v");
  for (int i = 21; i <= 90; ++i)
    Set(absl::StrCat("k", i), std::string(1 << 20, 'v'));
  EXPECT_EQ(Eval("local i = 1 while redis.call('get', 'k' .. i) == 'v' do "
                 "i = i + 1 end return i"),
            ":21\r\n");
}

TEST_F(GuessesTest, KeysThatOnlyAGuessHasWantedBreakNoLimitAfterAConflict) {
  Set("first", "1");
  for (int i = 1; i <= 120; ++i)
    Set(absl::StrCat("k", i), std::string(i <= 20 ? 1 : 1 << 20, 'v'));
  Send(Encode({"eval",
               "if redis.call('get', KEYS[1]) == '1' then "
               "return redis.call('set', KEYS[1], '3') end "
               "local i = 1 while redis.call('get', 'k' .. i) == 'v' do "
               "i = i + 1 end return i",
               "1", "first"}));
  ASSERT_TRUE(store_.RunOne());
  Set("first", "2");
  EXPECT_EQ(Receive(), ":21\r\n");
}

TEST_F(GuessesTest, PrefixesThatOnlyAGuessHasNamedBreakNoLimit) {
  for (int i = 1; i <= 10; ++i) Set(absl::StrCat("k", i), "v");
  EXPECT_EQ(Eval("local i = 1 while redis.call('get', 'k' .. i) do "
                 "redis.call('keys', 'p' .. i .. ':*') i = i + 1 end return i"),
            ":11\r\n");
}

// The loop never ends if a key has the same value as the one before it.
TEST_F(GuessesTest, EndlessLoopOnAGuessLeavesTheScriptItsTime) {
  facts_.script_timeout = absl::Milliseconds(250);
  for (int i = 1; i <= 10; ++i) Set(absl::StrCat("k", i), absl::StrCat(i));
  EXPECT_EQ(Eval("for i = 1, 50000 do end local n = 0 for i = 1, 10 do "
                 "local v = redis.call('get', 'k' .. i) + 0 "
                 "repeat n = n + 1 until n == v end return n"),
            ":10\r\n");
}

TEST_F(GuessesTest, ChainTakesOneRunPerKeyAlsoIfItAsksForHeadsFirst) {
  for (int i = 1; i <= 100; ++i)
    Set(absl::StrCat("k", i), absl::StrCat("k", i + 1));
  EXPECT_EQ(Eval("local k = 'k1' while redis.call('exists', k) == 1 do "
                 "k = redis.call('get', k) end return k"),
            "$4\r\nk101\r\n");
  EXPECT_LT(round_trips_, 110);
}

TEST_F(GuessesTest, ChainOfKeysIsRefusedPastItsLimit) {
  const auto follow = [this](int keys) {
    for (int i = 1; i < keys; ++i)
      Set(absl::StrCat("k", i), absl::StrCat("k", i + 1));
    Set(absl::StrCat("k", keys), "end");
    return Eval(absl::StrCat(
        "local k, n = 'k1', 0 while k ~= 'end' do k = redis.call('get', k) "
        "n = n + 1 end redis.call('set', 'done', n) return n"));
  };
  EXPECT_EQ(follow(kMaxVoidRuns), absl::StrCat(":", kMaxVoidRuns, "\r\n"));
  EXPECT_THAT(follow(2 * kMaxVoidRuns),
              ::testing::StartsWith(absl::StrCat("-ERR the script ran again ",
                                                 kMaxVoidRuns, " times")));
  EXPECT_LT(round_trips_, kMaxVoidRuns + 5);
  EXPECT_EQ(store_.values.at("done").value, absl::StrCat(kMaxVoidRuns));
}

}  // namespace
}  // namespace whale::gateway::guesses_test
