// Lua scripts: their conversions, their one key, their sandbox and its limits.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gateway/state/script_cache.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::scripts_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// Lua that makes `t` a list with many references to one string.
std::string Filled(const char* text, int count) {
  return absl::StrCat("local s, t = ", text, ", {} for i = 1, ", count,
                      " do t[i] = s end ");
}

class ScriptsTest : public SessionTest {
 protected:
  using Cases = std::vector<std::pair<std::string, std::string>>;

  std::string Eval(const std::string& script) {
    return Do({"eval", script, "1", "k", "argument"});
  }
  void ExpectReplies(const Cases& cases) {
    for (const auto& [script, reply] : cases) {
      EXPECT_EQ(Eval(script), reply + "\r\n") << script;
    }
  }
  void ExpectErrors(const Cases& cases) {
    for (const auto& [script, error] : cases) {
      EXPECT_THAT(Eval(script), AllOf(StartsWith("-"), HasSubstr(error)))
          << script;
    }
  }
  // Also if the script tries to catch the error.
  void ExpectLimit(const std::string& error,
                   const std::vector<std::string>& scripts) {
    for (const std::string& script : scripts) {
      ExpectErrors({{absl::StrCat("redis.call('set', 'k', 1) pcall(function() ",
                                  script, " end)"),
                     error}});
      EXPECT_EQ(Eval("return 1"), ":1\r\n");
    }
    EXPECT_EQ(store_.writes, 0);
  }

  void RunAside(absl::AnyInvocable<void()> job,
                absl::AnyInvocable<void()> done) override {
    if (!holds_side_thread_)
      return SessionTest::RunAside(std::move(job), std::move(done));
    aside_ = [job = std::move(job), done = std::move(done)]() mutable {
      job();
      done();
    };
  }

  bool holds_side_thread_ = false;
  absl::AnyInvocable<void()> aside_;
};

TEST_F(ScriptsTest, ResultsBecomeReplies) {
  ExpectReplies({
      {"return", "$-1"},
      {"return -3.9", ":-3"},
      {"return 1e300", ":-9223372036854775808"},
      {"return {KEYS[1], ARGV[1], true, false, {}, nil, 1}",
       "*5\r\n$1\r\nk\r\n$8\r\nargument\r\n:1\r\n$-1\r\n*0"},
      {"return redis.status_reply('a\\r\\nb')", "+a  b"},
      {"return {redis.error_reply('MY own'), {err = 'X'}}",
       "*2\r\n-MY own\r\n-X"},
      {"return redis.error_reply('word')", "-ERR word"},
      {"return {double = 0.5}", "$3\r\n0.5"},
      {"return {map = {a = 1}}", "*2\r\n$1\r\na\r\n:1"},
      {"redis.setresp(3) return false", ":0"},
      {"return redis.sha1hex('')",
       "$40\r\nda39a3ee5e6b4b0d3255bfef95601890afd80709"},
      {"return cjson.encode(cjson.decode('[1,{\"a\":null}]'))",
       "$14\r\n[1,{\"a\":null}]"},
      {"return bit.tohex(bit.bor(1, 254), -2^31)", "$8\r\n000000FF"},
      {"return (('a b'):gsub('(%w) (%w)', '%2%1'))", "$2\r\nba"},
      {"local t = {3, 1} table.insert(t, 1, 2) table.sort(t) return t",
       "*3\r\n:1\r\n:2\r\n:3"},
      {"redis.set_repl(redis.REPL_ALL) return next(bit) ~= nil", ":1"},
      {"for _, f in pairs(math) do if f == math.abs then return 1 end end",
       ":1"},
      {"return type(rawget(_G, 'cjson'))", "$5\r\ntable"},
      {"cjson.encode_sparse_array(true, 0) return #cjson.encode({[20] = 2})",
       ":98"},
      {"return {xpcall(function() error('e', 0) end, string.upper)}",
       "*2\r\n$-1\r\n$1\r\nE"},
  });
  Say("hello 3");
  ExpectReplies({
      {"return {{double = 0.5}, {set = {a = 1}}, {big_number = '1'}, false}",
       "*4\r\n,0.5\r\n~1\r\n$1\r\na\r\n(1\r\n_"},
      {"return {verbatim_string = {format = 'mkd', string = 'x'}}",
       "=5\r\nmkd:x"},
      {"redis.setresp(3) return {true, redis.call('get', 'k') == nil}",
       "*2\r\n#t\r\n#t"},
  });
}

TEST_F(ScriptsTest, RepliesBecomeValues) {
  ExpectReplies({
      {"return redis.call('get', 'k') == false", ":1"},
      {"return redis.call('set', 'k', 2^53 - 1).ok", "$2\r\nOK"},
      {"return redis.call('mget', 'k')", "*1\r\n$16\r\n9007199254740991"},
      {"return redis.pcall('expire', 'k', 'x').err:sub(1, 9)",
       "$9\r\nERR value"},
      {"return select(2, pcall(redis.call, 'foo')):sub(1, 11)",
       "$11\r\nERR Unknown"},
  });
}

TEST_F(ScriptsTest, ErrorNamesItsLineAndKeepsEarlierWrites) {
  const std::string script =
      "redis.call('set', 'k', 'x')\nredis.call('incr', 'k')";
  EXPECT_EQ(
      Eval(script),
      absl::StrCat("-ERR value is not an integer or out of range script: ",
                   Sha1Hex(script), ", on @user_script:2.\r\n"));
  EXPECT_EQ(store_.values["k"].value, "x");
  ExpectErrors({{"return (", "ERR Error compiling script"},
                {"error({})", "ERR unknown error"},
                {"redis.call()", "at least one argument"},
                {"redis.call('get', {})", "must be strings or integers"},
                {"redis.call('get')", "Wrong number of args"},
                {"redis.call('lpop', 'k')", "no lists"},
                {"redis.call('auth', 'secret')", "not allowed from script"},
                {"redis.call('eval', '', 0)", "not allowed from script"},
                {"#!lua flags=no-writes\nredis.call('del', 'k')", "read-only"},
                {"#!python\n", "Unexpected engine"}});
  EXPECT_THAT(Do({"eval_ro", "redis.call('del', 'k')", "0"}),
              HasSubstr("read-only"));
  EXPECT_THAT(Do({"eval", "", "2", "k"}),
              HasSubstr("greater than number of args"));
  EXPECT_THAT(Do({"eval", "", "-1"}), HasSubstr("can't be negative"));
}

TEST_F(ScriptsTest, SecondKeyIsRefusedAndNothingIsWritten) {
  facts_.orders_by_group = true;  // so a listing must be known in advance
  ExpectLimit(
      "CROSSSLOT",
      {"redis.pcall('get', 'other')", "redis.pcall('rename', 'k', 'other')",
       "redis.pcall('copy', 'k', 'k', 'db', 1)", "redis.pcall('flushdb')",
       "redis.pcall('ke' .. 'ys', '*')",
       "redis.call('select', 1) redis.pcall('get', 'k')"});
  EXPECT_THAT(Do({"eval", "return 1", "2", "a", "b"}),
              StartsWith("-CROSSSLOT"));
  EXPECT_THAT(Exec({"set a 1", "eval redis.call('get','b') 0"}),
              StartsWith("-CROSSSLOT"));
  EXPECT_EQ(store_.writes, 0);
}

TEST_F(ScriptsTest, UndeclaredKeyKeepsItsPlaceInThePipeline) {
  Send("SET n 5\r\n" + Encode({"eval", "return redis.call('incr', 'n')", "0"}) +
       "GET n\r\n");
  EXPECT_EQ(Receive(), "+OK\r\n:6\r\n$1\r\n6\r\n");
}

constexpr char kClear[] =
    "local keys = redis.call('KEYS', KEYS[1]) "
    "for i = 1, #keys do redis.call('del', keys[i]) end return #keys";

TEST_F(ScriptsTest, ScriptThatListsKeysRunsAcrossGroups) {
  for (int i = 0; i < 50; ++i) Say(absl::StrCat("set limit", i, " v"));
  Say("set other v");
  EXPECT_EQ(Do({"eval", kClear, "1", "limit*"}), ":50\r\n");
  EXPECT_EQ(store_.values.size(), 1u);
  EXPECT_EQ(facts_.cross_group_commands, 1u);
  facts_.refuses_cross_group = true;
  EXPECT_THAT(Do({"eval", kClear, "1", "*"}),
              AllOf(StartsWith("-CROSSSLOT"), HasSubstr("--cross-group")));
  EXPECT_EQ(store_.values.size(), 1u);
  // The name alone does not count.
  EXPECT_EQ(Eval("return redis.call('set', KEYS[1], 'keys')"), "+OK\r\n");
}

TEST_F(ScriptsTest, ListsShowTheScriptsOwnWritesAndDatabase) {
  Say("mset a 1 b 2");
  Say("select 1");
  Say("mset c 3 d 4");
  ExpectReplies(
      {{"redis.call('dbsize') redis.call('set', 'e', 5) redis.call('del', 'c') "
        "return table.concat(redis.call('keys', '*'))",
        "$2\r\nde"},
       {"local page = redis.call('scan', 0, 'match', 'e*', 'count', 1) "
        "return page[1] .. table.concat(page[2])",
        "$2\r\n0e"},
       {"redis.call('select', 0) return redis.call('dbsize')", ":2"},
       {"return redis.call('del', redis.call('randomkey'))", ":1"}});
  EXPECT_EQ(Say("dbsize"), ":1\r\n");
}

TEST_F(ScriptsTest, ScriptThatListsKeysKeepsItsPlaceInThePipeline) {
  Send("SET a 1\r\nSET b 2\r\n" + Encode({"eval", kClear, "1", "*"}) +
       "GET a\r\nSET c 3\r\n");
  EXPECT_EQ(Receive(), "+OK\r\n+OK\r\n:2\r\n$-1\r\n+OK\r\n");
  EXPECT_EQ(store_.values.size(), 1u);
}

TEST_F(ScriptsTest, TransactionWithAScriptThatListsKeysIsNotAtomic) {
  const std::string count = "eval return(redis.call('dbsize')) 0";
  EXPECT_EQ(Exec({"set a 1", count}), "*2\r\n+OK\r\n:1\r\n");
  EXPECT_EQ(facts_.cross_group_commands, 1u);
  Say("watch a");
  EXPECT_THAT(Exec({"set a 2", count}), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(store_.values["a"].value, "1");
}

TEST_F(ScriptsTest, ScriptThatListsKeysLosesNoUpdateOfOthers) {
  Say("mset a 1 b 1");
  facts_.max_losing_time = absl::ZeroDuration();
  store_.before_write = [this](const std::string& key) {
    if (key == "a") store_.values[key] = {"7", ++store_.last_version};
  };
  const std::string add =
      "for _, key in ipairs(redis.call('keys', KEYS[1])) do "
      "redis.call('incr', key) end";
  EXPECT_THAT(Do({"eval", add, "1", "a"}), StartsWith("-TRYAGAIN"));
  EXPECT_THAT(Do({"eval", add, "1", "*"}), StartsWith("-UNCERTAIN"));
  EXPECT_EQ(store_.values["a"].value, "7");
  EXPECT_EQ(Do({"eval", kClear, "1", "*"}), ":2\r\n");
  EXPECT_TRUE(store_.values.empty());
}

TEST_F(ScriptsTest, ListsHaveLimits) {
  EXPECT_THAT(Eval("redis.call('set', KEYS[1], 1) "
                   "for i = 1, 65 do redis.call('keys', i .. '*') end"),
              HasSubstr("at most 64 prefixes"));
  facts_.script_timeout = absl::Minutes(1);
  EXPECT_THAT(Eval("redis.call('dbsize') "
                   "for i = 0, 100000 do redis.call('set', i, 1) end"),
              HasSubstr("at most 100000 keys"));
  EXPECT_EQ(store_.writes, 0);
}

TEST_F(ScriptsTest, FiftyClientsShareAReadAndAWrite) {
  const std::string count =
      Encode({"eval",
              "local n = (redis.call('get', KEYS[1]) or 0) + 1 "
              "redis.call('set', KEYS[1], n) return n",
              "1", "n"});
  std::string expected;
  for (int i = 1; i <= 50; ++i) absl::StrAppend(&expected, ":", i, "\r\n");
  EXPECT_EQ(Together(std::vector(50, count)), expected);
  EXPECT_EQ(store_.gets + store_.writes, 2);
}

TEST_F(ScriptsTest, LostRaceRunsAgainAndLogsOnce) {
  std::vector<std::string> log;
  facts_.log = [&log](Severity, std::string_view, const std::string& text) {
    log.push_back(text);
  };
  store_.before_write = [this](const std::string& key) {
    if (store_.writes == 1) store_.values[key] = {"10", ++store_.last_version};
  };
  Eval("redis.log(redis.LOG_WARNING, 'now', redis.call('incr', 'k'))");
  EXPECT_THAT(log, ::testing::ElementsAre("now 11"));
}

TEST_F(ScriptsTest, OtherKeysAreServedWhileALongScriptRuns) {
  holds_side_thread_ = true;
  facts_.quick_time = absl::Microseconds(100);
  const auto slow = Other(
      Encode({"eval", "for i = 1, 2e6 do end return redis.call('incr', 'k')",
              "1", "k"}) +
          "INCR k\r\n",
      &database_);
  EXPECT_EQ(Say("incr other"), ":1\r\n");
  EXPECT_EQ(slow->output(), "");
  ASSERT_TRUE(aside_ != nullptr);
  aside_();
  Receive();
  EXPECT_EQ(slow->output(), ":1\r\n:2\r\n");
}

TEST_F(ScriptsTest, NoFilesProcessesModulesOrBytecode) {
  for (const char* name : {"io", "os", "require", "package", "module", "dofile",
                           "loadfile", "load", "debug", "print", "getfenv",
                           "setfenv", "newproxy", "coroutine"}) {
    ExpectErrors({{absl::StrCat("return ", name), "nonexistent global"},
                  {absl::StrCat("return loadstring('return ", name, "')()"),
                   "nonexistent global"}});
  }
  ExpectErrors({{"assert(loadstring(string.dump(function() end)))", "bytecode"},
                {"\x1bLuaQ", "bytecode"},
                {"cjson.new()", "attempt to call"},
                {"unpack({}, -2^31, 2^31 - 1)", "too many results"},
                {"cjson.encode_max_depth(1e6)", "expected 1 to 1000"},
                {"local t = {} t[1] = t cjson.encode(t)", "excessive nesting"},
                {"cjson.decode(('['):rep(5000))", "too many nested"}});
}

TEST_F(ScriptsTest, NothingPassesToTheNextScript) {
  for (const char* script :
       {"x = 1", "redis.call = nil", "rawset(_G, 'x', 1)",
        "rawset(string, 'x', 1)", "table.insert(math, 1)",
        "setmetatable(_G, nil)", "getmetatable('').__index = {}",
        "getmetatable(_G).x = 1", "select(2, pairs(math)).x = 1",
        "rawget(_G, 'bit').x = 1", "rawset(getmetatable(redis), 'x', 1)"}) {
    ExpectErrors({{script, "readonly table"}});
  }
  ExpectReplies({{"KEYS[2] = 1 cjson.encode_number_precision(2) return "
                  "cjson.encode(1.2345)",
                  "$3\r\n1.2"},
                 {"return KEYS[2] or cjson.encode(1.2345)", "$6\r\n1.2345"}});
  const std::string random = "return math.random(2^30) .. math.random(2^30)";
  const std::string seeded = "math.randomseed(1) " + random;
  EXPECT_EQ(Eval(seeded), Eval(seeded));
  Eval("math.randomseed(1)");
  EXPECT_NE(Eval(random), Eval(seeded));
}

TEST_F(ScriptsTest, TimeIsLimited) {
  facts_.quick_time = absl::Milliseconds(1);
  facts_.script_timeout = absl::Milliseconds(10);
  const std::string loop = "function() while true do end end";
  ExpectLimit(
      "time limit of 10ms",
      {"while true do end", "while true do pcall(" + loop + ") end",
       "xpcall(" + loop + ", " + loop + ")", "xpcall(error, " + loop + ")",
       "while true do redis.pcall('incr', 'k') end",
       "local function f() return f() end f()",
       "string.find(('a'):rep(100), ('a*'):rep(20) .. 'b')",
       "string.match(('a'):rep(100), ('.-'):rep(20) .. 'b')",
       "string.gsub(('('):rep(5e5), '%b()', '')",
       "string.gmatch(('a'):rep(5e5), 'a+b')()",
       "string.find(('a'):rep(4e5), ('a'):rep(2e5) .. 'b', 1, true)",
       "while true do string.rep('', 2^31 - 1) end",
       Filled("('a'):rep(5e5)", 20'000) + "table.sort(t)",
       "local t = {} for i = 1, 90 do t = {t, t} end cjson.encode(t)"});
  ExpectErrors({{"local t = {} for i = 1, 90 do t = {t, t} end return t",
                 "time limit"}});
}

TEST_F(ScriptsTest, MemoryAndRecursionAreLimited) {
  facts_.script_timeout = absl::Minutes(1);
  ExpectLimit(
      "memory limit",
      {"local s = 'x' while true do s = s .. s end", "string.rep('x', 2^40)",
       "string.gsub(('x'):rep(1e4), '()', ('%1'):rep(1e4))",
       "table.insert({}, -2^31, 1)",
       "cjson.encode_sparse_array(true, 0) cjson.encode({[2^30] = 1})",
       Filled("('x'):rep(1e6)", 99) + "table.concat(t)",
       Filled("('\\0'):rep(1e6)", 99) + "cjson.encode(t)",
       "cjson.decode('[' .. ('[],'):rep(1e6) .. '[]]')"});
  ExpectLimit("recursion limit",
              {"local function f() f() end f()",
               "local function f() string.gsub('x', 'x', f) end f()",
               "local function f() pcall(f) end f()",
               "string.find(('a'):rep(3e5), ('a?'):rep(3e5))"});
  ExpectErrors({{"redis.call('set', 'k', 1) local t = {} t[1] = t return t",
                 "lua stack limit"},
                {"redis.call('set', 'k', 1) local s, t = ('x'):rep(1e6), {} "
                 "for i = 1, 99 do t[i] = s end return t",
                 "more than 64 MiB"}});
  EXPECT_EQ(store_.writes, 0);
  // Garbage does not count.
  ExpectReplies(
      {{"local s = ('x'):rep(4e6) for i = 1, 40 do local t = s .. i end return "
        "#s",
        ":4000000"}});
}

TEST_F(ScriptsTest, ScriptsAreKnownUntilTheyAreFlushed) {
  const std::string sha = "E0E1F9FABFC9D4800C877A703B823AC0578FF8DB";
  Send(Encode({"eval", "return 1", "0"}) + Encode({"evalsha_ro", sha, "0"}));
  EXPECT_EQ(Receive(), ":1\r\n:1\r\n");
  EXPECT_THAT(Do({"script", "load", "("}), StartsWith("-ERR Error compiling"));
  EXPECT_EQ(Do({"script", "exists", sha, Sha1Hex("(")}), "*2\r\n:1\r\n:0\r\n");
  EXPECT_EQ(Say("script flush"), "+OK\r\n");
  EXPECT_THAT(Do({"evalsha", sha, "0"}), StartsWith("-NOSCRIPT"));
}

TEST(ScriptCacheTest, FullCacheKeepsLoadedScripts) {
  ScriptCache cache;
  const auto add = [&cache](size_t i, bool is_loaded) {
    return cache.Add(std::make_shared<Script>(Script{.sha = std::to_string(i)}),
                     is_loaded);
  };
  ASSERT_TRUE(add(0, /*is_loaded=*/false));
  for (size_t i = 1; i <= ScriptCache::kMaxScripts; ++i) {
    ASSERT_TRUE(add(i, /*is_loaded=*/true));
  }
  EXPECT_EQ(cache.Find("0"), nullptr);
  EXPECT_FALSE(add(0, /*is_loaded=*/true));
  EXPECT_NE(cache.Find("1"), nullptr);
}

TEST_F(ScriptsTest, OwnErrorCodesDoNotFillTheStatistics) {
  for (int i = 0; i < 1100; ++i) {
    Do({"eval", "return {err = 'E' .. ARGV[1]}", "0", std::to_string(i)});
  }
  EXPECT_LE(facts_.Errors().size(), 1025u);
}

}  // namespace
}  // namespace whale::gateway::scripts_test
