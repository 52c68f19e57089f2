// Commands one after the other, and their replies in the words of Redis.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "common/units.h"
#include "gateway/protocol/command.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::commands_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAreArray;

class CommandsTest : public SessionTest {
 protected:
  struct Exchange {
    const char* line;  // words between blanks
    const char* reply;
  };
  void Talk(const std::vector<Exchange>& exchanges) {
    for (const Exchange& exchange : exchanges) {
      EXPECT_EQ(Say(exchange.line), absl::StrCat(exchange.reply, "\r\n"))
          << exchange.line;
    }
  }
};

constexpr const char* kSyntaxError = "-ERR syntax error";
constexpr const char* kNoInteger =
    "-ERR value is not an integer or out of range";

TEST_F(CommandsTest, Strings) {
  Talk({{"get k", "$-1"},
        {"SET k value", "+OK"},
        {"get k", "$5\r\nvalue"},
        {"strlen k", ":5"},
        {"append k !!", ":7"},
        {"append new x", ":1"},
        {"getrange k 0 4", "$5\r\nvalue"},
        {"getrange k -2 -1", "$2\r\n!!"},
        {"getrange k 5 3", "$0\r\n"},
        {"getrange k 0 99999999999", "$7\r\nvalue!!"},
        {"getrange nothing 0 -1", "$0\r\n"},
        {"setrange k 1 A", ":7"},
        {"getset k other", "$7\r\nvAlue!!"},
        {"getdel k", "$5\r\nother"},
        {"getdel k", "$-1"},
        {"setnx k 1", ":1"},
        {"setnx k 2", ":0"},
        {"type k", "+string"},
        {"type nothing", "+none"},
        {"setrange k -1 x", "-ERR offset is out of range"},
        {"setbit bits 7 1", ":0"},
        {"get bits", "$1\r\n\x01"},
        {"getbit bits 7", ":1"},
        {"getbit bits 700", ":0"},
        {"setbit bits 7 2", "-ERR bit is not an integer or out of range"},
        {"get", "-ERR wrong number of arguments for 'get' command"}});
  Do({"setrange", "padded", "2", "x"});
  EXPECT_EQ(store_.values["padded"].value, std::string("\0\0x", 3));
}

TEST_F(CommandsTest, SetWithConditions) {
  Talk({{"set k 1 xx", "$-1"},
        {"set k 1 nx", "+OK"},
        {"set k 2 nx", "$-1"},
        {"set k 2 xx", "+OK"},
        {"set k 3 get", "$1\r\n2"},
        {"set k 4 get nx", "$1\r\n3"},
        {"set k 5 ifeq 3", "+OK"},
        {"set k 6 ifeq 3", "$-1"},
        {"get k", "$1\r\n5"},
        {"set absent 1 ifeq x", "$-1"},
        {"set k 1 nx xx", kSyntaxError},
        {"set k 1 ex", kSyntaxError},
        {"set k 1 ex 5 px 5", kSyntaxError},
        {"set k 1 ex 5 keepttl", kSyntaxError},
        {"delex k ifeq 4", ":0"},
        {"delex k ifeq 5", ":1"},
        {"exists k", ":0"}});
}

// The replies of the next four tests are those of Redis 8.8.
TEST_F(CommandsTest, IfNotEqual) {
  Talk({{"set k 1 ifne 1 ex 100", "+OK"},
        {"set k 2 ifne 1", "$-1"},
        {"set k 2 ifne 1 get", "$1\r\n1"},
        {"set k 2 IFNE 3 get keepttl", "$1\r\n1"},
        {"ttl k", ":100"},
        {"set k 3 ifne 1 ifeq 2", kSyntaxError},
        {"set k 3 xx ifne 1", kSyntaxError},
        {"set k 3 ifne", kSyntaxError},
        {"delex k ifne 2", ":0"},
        {"delex k ifne", "-ERR wrong number of arguments for 'delex' command"},
        {"delex k ifne 1", ":1"},
        {"delex k ifne 1", ":0"},
        {"hset h f 1", ":1"},
        {"delex h ifne 1",
         "-ERR Key should be of string type if conditions are specified"}});
  EXPECT_THAT(Say("set h 1 ifne 2"), StartsWith("-WRONGTYPE"));
}

TEST_F(CommandsTest, MSetExWithinAndAcrossGroups) {
  for (const uint32_t shards : {1, 3}) {
    store_.groups.shards = shards;
    Database database(&store_);
    Connect(&database);
    Talk({{"msetex 2 a 1 b 1 xx", ":0"},
          {"msetex 2 a 1 b 1 nx pxat 1", ":1"},
          {"msetex 3 a 0 b 2 a 1 nx ex 5 ex 100", ":1"},
          {"msetex 2 c 1 b 1 nx", ":0"},
          {"msetex 2 a 9 c 9 xx", ":0"},
          {"mget a b c", "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$-1"},
          {"msetex 2 a 3 b 4 keepttl xx", ":1"},
          {"ttl b", ":100"},
          {"msetex 2 a 5 b 6", ":1"},
          {"ttl b", ":-1"},
          {"msetex 0 a 1", "-ERR invalid numkeys value"},
          {"msetex 3000000000 a 1", "-ERR invalid numkeys value"},
          {"msetex 2 a 1 b", "-ERR wrong number of key-value pairs"},
          {"msetex 2 a 1 b 1 ex 0",
           "-ERR invalid expire time in 'msetex' command"},
          {"msetex 2 a 1 b 1 ex x", kNoInteger},
          {"msetex 2 a 1 b 1 nx xx", kSyntaxError},
          {"msetex 2 a 1 b 1 ex 5 keepttl", kSyntaxError},
          {"msetex 2 a 1 b 1 get", kSyntaxError},
          {"msetex 2 a 1 b 1 ifne 1", kSyntaxError},
          {"msetex 1 a 1 b 1", kSyntaxError},
          {"get a", "$1\r\n5"},
          {"msetex 2 a 1 b 1 pxat 1", ":1"},
          {"exists a b", ":0"}});
    store_.gets = 0;
    Talk({{"msetex 2 x 1 y 1 px 5000", ":1"}});
    EXPECT_EQ(store_.gets, 0);
    Connect(&database_);
  }
}

TEST_F(CommandsTest, HGetDel) {
  Talk({{"hgetdel h fields 1 f", "*1\r\n$-1"},
        {"hset h f 1 g 2", ":2"},
        {"hgetdel h field 1 f",
         "-ERR Mandatory argument FIELDS is missing or not at the right "
         "position"},
        {"hgetdel h fields 0 f",
         "-ERR Number of fields must be a positive integer"},
        {"hgetdel h fields 1 f g",
         "-ERR The `numfields` parameter must match the number of arguments"},
        {"hgetdel h FIELDS 3 f x f", "*3\r\n$1\r\n1\r\n$-1\r\n$-1"},
        {"hgetdel h fields 2 g f", "*2\r\n$1\r\n2\r\n$-1"},
        {"exists h", ":0"}});
}

TEST_F(CommandsTest, HSetEx) {
  Talk({{"hsetex h fxx fields 1 f 1", ":0"},
        {"exists h", ":0"},
        {"hsetex h fnx fields 2 f 1 f 2", ":1"},
        {"hsetex h fields 2 g 3 f 3 fnx", ":0"},
        {"hsetex h fxx fields 2 f 3 g 3", ":0"},
        {"hgetall h", "*2\r\n$1\r\nf\r\n$1\r\n2"},
        {"hsetex h KEEPTTL FXX FIELDS 1 f 4", ":1"},
        {"hsetex h fields 2 f 5", "-ERR wrong number of arguments"},
        {"hsetex h fields 0 f 5", "-ERR invalid number of fields"},
        {"hsetex h fields 1 f 5 g", "-ERR unknown argument: g"},
        {"hsetex h fnx fxx fields 1 f 5",
         "-ERR Only one of FXX or FNX arguments can be specified"},
        {"hget h f", "$1\r\n4"}});
}

TEST_F(CommandsTest, TtlsOfFieldsAndTrackingAreRefused) {
  for (const char* unit : {"ex", "px", "exat", "pxat"}) {
    EXPECT_THAT(Do({"hsetex", "h", "fields", "1", "f", "1", unit, "9"}),
                StartsWith("-ERR fields have no TTLs here"));
  }
  EXPECT_EQ(store_.writes, 0);
  EXPECT_THAT(Say("client tracking on"), StartsWith("-ERR"));
}

TEST_F(CommandsTest, ValuesHaveTheStoresLimit) {
  const std::string value(kMaxValueBytes, 'v');
  EXPECT_EQ(Do({"set", "k", value}), "+OK\r\n");
  const std::string too_long =
      "-ERR string exceeds maximum allowed size (4 MiB)\r\n";
  EXPECT_EQ(Do({"set", "k", value + "v"}), too_long);
  EXPECT_EQ(Do({"append", "k", "v"}), too_long);
  EXPECT_EQ(Do({"setrange", "k", "536870908", "world"}), too_long);
  EXPECT_EQ(Do({"strlen", "k"}), absl::StrCat(":", kMaxValueBytes, "\r\n"));
}

TEST_F(CommandsTest, Counters) {
  Talk({{"incr n", ":1"},
        {"incrby n 41", ":42"},
        {"decr n", ":41"},
        {"decrby n 42", ":-1"},
        {"incrbyfloat n 1.5", "$3\r\n0.5"},
        {"incr n", kNoInteger},
        {"incrby n x", kNoInteger},
        {"incrbyfloat n x", "-ERR value is not a valid float"},
        {"incrbyfloat n inf", "-ERR increment would produce NaN or Infinity"},
        {"set n 9223372036854775807", "+OK"},
        {"incr n", "-ERR increment or decrement would overflow"},
        {"decrby n -9223372036854775808", "-ERR decrement would overflow"}});
}

TEST_F(CommandsTest, SeveralKeys) {
  Talk({{"mset a 1 b 2 a 3", "+OK"},
        {"mget a nothing b", "*3\r\n$1\r\n3\r\n$-1\r\n$1\r\n2"},
        {"exists a a b nothing", ":3"},
        {"msetnx c 1 a 2", ":0"},
        {"exists c", ":0"},
        {"msetnx c 1 d 2 c 3", ":1"},
        {"get c", "$1\r\n3"},
        {"del a b a nothing", ":2"},
        {"unlink c", ":1"},
        {"mset a 1 b", "-ERR wrong number of arguments for 'mset' command"}});
}

TEST_F(CommandsTest, KeysAreCopiedAndRenamed) {
  Talk({{"set a 1 ex 100", "+OK"},
        {"copy a b", ":1"},
        {"ttl b", ":100"},
        {"copy b a", ":0"},
        {"set b 2", "+OK"},
        {"copy b a db 0 replace", ":1"},
        {"get a", "$1\r\n2"},
        {"ttl a", ":-1"},
        {"copy nothing a", ":0"},
        {"copy a a", "-ERR source and destination objects are the same"},
        {"copy a b db 16", "-ERR DB index is out of range"},
        {"copy a b c", kSyntaxError},
        {"rename a c", "+OK"},
        {"exists a", ":0"},
        {"get c", "$1\r\n2"},
        {"rename a c", "-ERR no such key"},
        {"rename c c", "+OK"},
        {"renamenx c b", ":0"},
        {"renamenx c c", ":0"},
        {"renamenx c d", ":1"},
        {"exists b c d", ":2"}});
}

TEST_F(CommandsTest, RenameSaysIfTheOldKeyMayStillExist) {
  Say("set a 1");
  int writes = 0;
  store_.before_write = [&](const std::string&) {
    if (++writes == 2) {
      store_.next_write_answer = absl::UnavailableError("nobody is there");
    }
  };
  EXPECT_THAT(Say("rename a b"), StartsWith("-UNCERTAIN the new key has"));
  EXPECT_EQ(store_.values["b"].value, "1");
}

TEST_F(CommandsTest, MsetnxTakesBackWhatItWroteIfSomebodyWasFaster) {
  // The store carries out the last request first: b is written, then a fails.
  store_.before_write = [this](const std::string& key) {
    if (key == "a" && store_.values.count("a") == 0) {
      store_.values["a"] = {.value = "theirs",
                            .version = ++store_.last_version};
    }
  };
  EXPECT_EQ(Say("msetnx b 1 a 1"), ":0\r\n");
  EXPECT_EQ(store_.values.count("b"), 0u);
  EXPECT_EQ(store_.values["a"].value, "theirs");
}

TEST_F(CommandsTest, Lifetimes) {
  Talk({{"set k v ex 100", "+OK"},
        {"ttl k", ":100"},
        {"pttl k", ":100000"},
        {"set k v2 keepttl", "+OK"},
        {"ttl k", ":100"},
        {"incr n", ":1"},
        {"ttl n", ":-1"},
        {"ttl nothing", ":-2"},
        {"expire k 50 gt", ":0"},
        {"expire k 50 lt", ":1"},
        {"expire k 60 nx", ":0"},
        {"expire n 60 xx", ":0"},
        {"expire n 60 nx", ":1"},
        {"append n 0", ":2"},
        {"ttl n", ":60"},
        {"persist n", ":1"},
        {"persist n", ":0"},
        {"getex n ex 10", "$2\r\n10"},
        {"ttl n", ":10"},
        {"getex n persist", "$2\r\n10"},
        {"ttl n", ":-1"},
        {"getset k v3", "$2\r\nv2"},
        {"ttl k", ":-1"},
        {"setex k 7 v", "+OK"},
        {"ttl k", ":7"},
        {"expire k -1", ":1"},
        {"exists k", ":0"},
        {"expire k 10", ":0"},
        {"set k v pxat 1", "+OK"},  // long ago
        {"exists k", ":0"},
        {"set k v ex 0", "-ERR invalid expire time in 'set' command"},
        {"setex k -5 v", "-ERR invalid expire time in 'setex' command"},
        {"expire k 9223372036854776",
         "-ERR invalid expire time in 'expire' command"},
        {"expire k x", kNoInteger},
        {"expire k 10 zz", "-ERR Unsupported option zz"},
        {"expire k 10 gt lt",
         "-ERR GT and LT options at the same time are not compatible"}});
  Say("set k v ex 315360000");
  EXPECT_EQ(Say("ttl k"), ":315360000\r\n");
  const int64_t then = absl::ToUnixSeconds(absl::Now()) + 1000;
  EXPECT_EQ(Say(absl::StrCat("set k v exat ", then)), "+OK\r\n");
  EXPECT_EQ(Say("expiretime k"), absl::StrCat(":", then, "\r\n"));
}

TEST_F(CommandsTest, KeyWithATtlBeyondTheLimitStays) {
  for (const char* line :
       {"set k v ex 315360001", "set k v px 946080000000",
        "set k v exat 253402300799", "set k v pxat 253402300799000",
        "setex k 2147483647 v", "psetex k 946080000000 v",
        "msetex 1 k v ex 2147483647", "getex k ex 2147483647",
        "expire k 2147483647", "expire k 2147483647 gt",
        "pexpire k 946080000000 xx", "expireat k 253402300799",
        "pexpireat k 9223372036854775807",
        "eval \"return redis.call('expire', KEYS[1], 2147483647)\" 1 k",
        "multi\r\nexpire k 2147483647\r\nappend k ''\r\nexec"}) {
    Say("set k v ex 100");
    Send(absl::StrCat(line, "\r\n"));
    Receive();
    EXPECT_EQ(Say("ttl k"), ":-1\r\n") << line;
  }
  // As in Redis, every TTL is less than none.
  EXPECT_EQ(Say("expire k 2147483647 lt"), ":1\r\n");
}

TEST_F(CommandsTest, ScriptsOfLocks) {
  const std::string release =
      "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', "
      "KEYS[1]) else return 0 end";
  Say("set lock mine px 10000");
  EXPECT_THAT(Do({"evalsha", Sha1Hex(release), "1", "lock", "mine"}),
              StartsWith("-NOSCRIPT"));
  EXPECT_EQ(Do({"script", "load", release}),
            absl::StrCat("$40\r\n", Sha1Hex(release), "\r\n"));
  EXPECT_EQ(Do({"evalsha", Sha1Hex(release), "1", "lock", "theirs"}), ":0\r\n");
  EXPECT_EQ(Do({"evalsha", Sha1Hex(release), "1", "lock", "mine"}), ":1\r\n");
  EXPECT_EQ(Say("exists lock"), ":0\r\n");
}

TEST_F(CommandsTest, ScriptThatAddsIfTheKeyExists) {
  const std::string add =
      "local exists = redis.call('EXISTS', KEYS[1]) if (exists == 1) then "
      "return redis.call('INCRBY', KEYS[1], ARGV[1]) else return false end";
  EXPECT_EQ(Do({"eval", add, "1", "hits", "5"}), "$-1\r\n");
  Say("set hits 1 px 10000");
  EXPECT_EQ(Do({"eval", add, "1", "hits", "5"}), ":6\r\n");
  EXPECT_NE(Say("pttl hits"), ":-1\r\n");
  EXPECT_THAT(Do({"eval", add, "1", "hits", "x"}), StartsWith("-ERR"));
}

TEST_F(CommandsTest, Connection) {
  Talk({{"ping", "+PONG"},
        {"ping hello", "$5\r\nhello"},
        {"echo hello", "$5\r\nhello"},
        {"select 0", "+OK"},
        {"select 16", "-ERR DB index is out of range"},
        {"client setinfo lib-name x", "+OK"},
        {"client getname", "$-1"},
        {"client setname me", "+OK"},
        {"client getname", "$2\r\nme"},
        {"client id", ":7"},
        {"config get save", "*2\r\n$4\r\nsave\r\n$0\r\n"},
        {"reset", "+RESET"},
        {"client getname", "$-1"}});
  EXPECT_THAT(Say("client maint_notifications on"),
              StartsWith("-ERR unknown subcommand"));
  EXPECT_THAT(Say("info"), HasSubstr("loading:0"));
  EXPECT_THAT(Say("info server"), HasSubstr("redis_version:"));
  EXPECT_THAT(Say("hello 4"), StartsWith("-NOPROTO"));
}

TEST_F(CommandsTest, Protocol3HasItsOwnTypes) {
  EXPECT_THAT(Say("hello 3 setname me"), StartsWith("%7\r\n$6\r\nserver"));
  Talk({{"client getname", "$2\r\nme"},
        {"get nothing", "_"},
        {"config get save", "%1\r\n$4\r\nsave\r\n$0\r\n"}});
  EXPECT_THAT(Say("info"), HasSubstr("txt:# Server"));
}

TEST_F(CommandsTest, UnknownCommandsGetTheWordsThatClientsLookFor) {
  Talk({{"foo bar baz",
         "-ERR unknown command 'foo', with args beginning with: 'bar' 'baz' "},
        {"lpush l x", "-ERR unknown command 'lpush': Whale has no lists"}});
}

TEST_F(CommandsTest, TableIsConsistent) {
  for (const Command* command : Commands()) {
    EXPECT_EQ(FindCommand(command->name), command) << command->name;
    EXPECT_EQ(MissingTypeOf(command->name), "") << command->name;
    EXPECT_FALSE(command->summary.empty()) << command->name;
  }
  EXPECT_EQ(Say("command count"), absl::StrCat(":", Commands().size(), "\r\n"));
  EXPECT_THAT(Say("command docs get"), HasSubstr("summary"));
  EXPECT_THAT(Say("command info get nothing"), StartsWith("*2\r\n*10\r\n"));
}

// All keys that SCAN gives, in as many calls as it takes.
TEST_F(CommandsTest, ScanGivesEachKeyOnce) {
  for (int i = 0; i < 50; ++i) Say(absl::StrCat("set key", i, " v"));
  Say("set other v");
  std::vector<std::string> keys;
  std::string cursor = "0";
  int calls = 0;
  do {
    const std::vector<std::string> lines = absl::StrSplit(
        Say(absl::StrCat("scan ", cursor, " match key* count 7")), "\r\n");
    cursor = lines[2];
    for (size_t i = 5; i < lines.size(); i += 2) keys.push_back(lines[i]);
    ++calls;
  } while (cursor != "0");
  EXPECT_EQ(calls, 8);
  std::vector<std::string> expected;
  for (int i = 0; i < 50; ++i) expected.push_back(absl::StrCat("key", i));
  EXPECT_THAT(keys, UnorderedElementsAreArray(expected));
}

TEST_F(CommandsTest, AllKeys) {
  EXPECT_EQ(Say("randomkey"), "$-1\r\n");
  for (int i = 0; i < 10; ++i) Say(absl::StrCat("set key", i, " v"));
  Talk({{"dbsize", ":10"},
        {"keys *7", "*1\r\n$4\r\nkey7"},
        {"keys nothing", "*0"},
        {"scan 0 type list", "*2\r\n$1\r\n0\r\n*0"},
        {"scan x", "-ERR invalid cursor"},
        {"scan 0 count 0", kSyntaxError},
        {"scan 0 count", kSyntaxError}});
  std::set<std::string> chosen;
  for (int i = 0; i < 300; ++i) chosen.insert(Say("randomkey"));
  EXPECT_EQ(chosen.size(), 10u);
}

TEST_F(CommandsTest, TtlIsNotLongerThanByTheGatewaysClock) {
  facts_.max_clock_lag = absl::Minutes(10);
  store_.values["k"] = {.version = 1,
                        .lifetime = absl::Seconds(1001),
                        .expires = absl::Now() + absl::Seconds(1000)};
  EXPECT_LE(std::stoi(Say("pttl k").substr(1)), 1'000'000);
  store_.values["k"].lifetime = absl::Seconds(5000);
  EXPECT_EQ(Say("ttl k"), ":5000\r\n");
}

TEST_F(CommandsTest, InfoCountsKeysCommandsAndErrors) {
  for (const char* line : {"set a 1", "set b x ex 100", "get a", "mget a c",
                           "incr b", "get", "lpush l v", "secret"}) {
    Say(line);
  }
  const std::string info = Say("info all");
  for (const char* part :
       {"\ndb0:keys=2,expires=1,", "\nused_memory:4\r", "\nkeyspace_hits:2\r",
        "\nkeyspace_misses:1\r",
        "\ncmdstat_set:calls=2,usec=", ",rejected_calls=0,failed_calls=1\r",
        ",rejected_calls=1,failed_calls=0\r", "\nerrorstat_ERR:count=4\r"}) {
    EXPECT_THAT(info, HasSubstr(part));
  }
  EXPECT_THAT(Say("info"), Not(HasSubstr("cmdstat_")));
  EXPECT_EQ(facts_.Errors(), (ErrorCounts{{{"", "ERR"}, 1},
                                          {{"get", "ERR"}, 1},
                                          {{"incr", "ERR"}, 1},
                                          {{"lpush", "ERR"}, 1}}));
}

TEST_F(CommandsTest, LongArgumentsGetShortErrors) {
  const std::string word(100'000, 'x');
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"expire", "k", "1", word},
        {"hello", "2", word},
        {"hello", "2", "setname", word},
        {"client", "setname", word},
        {"get", word},
        {"keys", std::string(2 << 20, '*')},
        {word, word}}) {
    const std::string reply = Do(words);
    EXPECT_THAT(reply, StartsWith("-ERR"));
    EXPECT_LT(reply.size(), 1100u);
  }
  EXPECT_EQ(Do({"keys", word}), "*0\r\n");
  std::vector<std::string> names(2000, "get");
  names[0] = "command";
  names[1] = "info";
  EXPECT_THAT(Do(names), StartsWith("-ERR at most 1024"));
}

TEST_F(CommandsTest, AllKeysAreDeletedOnlyWherePermitted) {
  for (int i = 0; i < 10; ++i) Say(absl::StrCat("set key", i, " v"));
  EXPECT_THAT(Say("flushall"), StartsWith("-NOPERM"));
  facts_.may_flush = true;
  Talk({{"dbsize", ":10"},
        {"flushall later", kSyntaxError},
        {"flushall async", "+OK"},
        {"dbsize", ":0"}});
}

}  // namespace
}  // namespace whale::gateway::commands_test
