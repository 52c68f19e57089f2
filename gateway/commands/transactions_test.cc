// MULTI, EXEC and WATCH beside other clients, and commands across groups.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/units.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::transactions_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

using TransactionsTest = SessionTest;

constexpr char kNil[] = "*-1\r\n";

TEST_F(TransactionsTest, OneTimeTokenGoesToOneClient) {
  Database other_gateway(&store_);
  for (Database* const database : {&database_, &other_gateway}) {
    Say("set token secret");
    constexpr char kTake[] = "MULTI\r\nGET token\r\nDEL token\r\nEXEC\r\n";
    const auto other = Other(kTake, database);
    // Both have read the token before either deletes it.
    EXPECT_TRUE(store_.RunOne());
    Send(kTake);
    const std::string mine = Receive();
    const std::string both = mine + other->output();
    EXPECT_THAT(both, HasSubstr("*2\r\n$6\r\nsecret\r\n:1\r\n"));
    EXPECT_THAT(both, HasSubstr("*2\r\n$-1\r\n:0\r\n"));
  }
}

TEST_F(TransactionsTest, CounterWithTtlIsOneWrite) {
  EXPECT_EQ(Exec({"incr n", "expire n 100", "ttl n"}),
            "*3\r\n:1\r\n:1\r\n:100\r\n");
  EXPECT_EQ(store_.gets, 1);
  EXPECT_EQ(store_.writes, 1);
  EXPECT_EQ(Say("ttl n"), ":100\r\n");
  const std::string info = Say("info all");
  EXPECT_THAT(info, HasSubstr("cross_group_commands:0\r"));
  EXPECT_THAT(info, HasSubstr("cmdstat_incr:calls=1,"));
}

TEST_F(TransactionsTest, ErrorOfACommandLetsTheOthersRun) {
  EXPECT_EQ(
      Exec({"set k x", "incr k", "append k y"}),
      "*3\r\n+OK\r\n-ERR value is not an integer or out of range\r\n:2\r\n");
  EXPECT_EQ(store_.values["k"].value, "xy");
}

TEST_F(TransactionsTest, UnknownOutcomeIsTheReplyOfExecAndIsNotRepeated) {
  store_.next_write_answer = absl::DeadlineExceededError("unknown");
  EXPECT_EQ(Exec({"incr n", "incr n"}), "-UNCERTAIN unknown\r\n");
  EXPECT_EQ(Exec({"incr n", "incr n"}), "*2\r\n:3\r\n:4\r\n");
}

TEST_F(TransactionsTest, ReplyTooLongForOneStepIsSentInParts) {
  Do({"set", "k", std::string(kMaxValueBytes, 'v')});
  std::vector<std::string> lines(17, "get k");
  lines.emplace_back("del k");
  Say("watch k");
  EXPECT_THAT(Exec(lines), StartsWith("-ERR the reply has more than 64 MiB"));
  EXPECT_EQ(store_.values.size(), 1u);
  EXPECT_TRUE(Exec(lines).ends_with("v\r\n:1\r\n"));
  EXPECT_EQ(facts_.cross_group_commands, 1u);
}

TEST_F(TransactionsTest, WatchNoticesEveryChange) {
  for (const char* change :
       {"set k 1", "del k", "expire k 100", "append k x"}) {
    Say("set k 1");
    EXPECT_EQ(Say("watch k"), "+OK\r\n");
    OtherSays(change);
    Say("watch k");  // the first one counts
    const int writes = store_.writes;
    EXPECT_EQ(Exec({"set k mine"}), kNil) << change;
    EXPECT_EQ(store_.writes, writes);
    EXPECT_EQ(Exec({"set k mine"}), "*1\r\n+OK\r\n");
  }
  Say("watch absent");
  OtherSays("set absent 1");
  EXPECT_EQ(Exec({"ping"}), kNil);
}

TEST_F(TransactionsTest, WatchNoticesAChangeBetweenReadAndWrite) {
  Say("set k 1");
  Say("watch k");
  store_.before_write = [this](const std::string& key) {
    store_.values[key].version = ++store_.last_version;
  };
  EXPECT_EQ(Exec({"incr k"}), kNil);
  EXPECT_EQ(store_.values["k"].value, "1");
}

TEST_F(TransactionsTest, WatchNoticesAChangeThatWouldShareItsWrite) {
  Say("set k 1");
  Say("watch k");
  const auto other = Other("INCRBYFLOAT k 1\r\n", &database_);
  EXPECT_EQ(Exec({"set k mine"}), kNil);
  Say("watch k");
  const auto third = Other("INCRBYFLOAT k 1\r\n", &database_);
  Send("MULTI\r\nSET k mine\r\nEXEC\r\n");
  EXPECT_EQ(Receive(), "+OK\r\n+QUEUED\r\n*-1\r\n");
  EXPECT_EQ(store_.values["k"].value, "3");
}

TEST_F(TransactionsTest, ClientThatHasSeenAnAbsentKeyComeDoesNotCommit) {
  for (const std::vector<std::string>& look :
       {std::vector<std::string>{"get", "k"},
        {"mget", "other", "k"},
        {"exists", "k"},
        {"del", "k"},
        {"getdel", "k"},
        {"eval", "return redis.call('get', 'k')", "0"}}) {
    Say("watch k");
    Do(look);
    EXPECT_EQ(Exec({"ping"}), "*1\r\n+PONG\r\n") << look[0];
    Say("watch k");
    OtherSays("set k 5");
    Do(look);
    OtherSays("del k");
    EXPECT_EQ(Exec({"set k 6"}), kNil) << look[0];
  }
}

TEST_F(TransactionsTest, WatchEnds) {
  for (const char* end : {"UNWATCH\r\n", "MULTI\r\nDISCARD\r\n", "RESET\r\n",
                          "MULTI\r\nEXEC\r\n", "MULTI\r\nfoo\r\nEXEC\r\n"}) {
    Say("watch k");
    Send(end);
    Receive();
    OtherSays("incr k");
    EXPECT_EQ(Exec({"ping"}), "*1\r\n+PONG\r\n") << end;
  }
  Send("MULTI\r\nWATCH k\r\nEXEC\r\n");
  EXPECT_EQ(Receive(),
            "+OK\r\n-ERR WATCH inside MULTI is not allowed\r\n*0\r\n");
}

TEST_F(TransactionsTest, WatchThatFailsAbortsExec) {
  EXPECT_THAT(Do({"watch", ""}), StartsWith("-ERR"));
  EXPECT_THAT(Exec({"set k 1"}), StartsWith("-EXECABORT"));
}

TEST_F(TransactionsTest, WatchAcrossGroupsIsRefused) {
  Say("watch a b");
  EXPECT_THAT(Exec({"set a 1"}), StartsWith("-CROSSSLOT"));
  for (const char* line : {"set b 1", "dbsize", "copy a a db 1"}) {
    Say("watch a");
    EXPECT_THAT(Exec({"set a 1", line}), StartsWith("-CROSSSLOT")) << line;
  }
  Say("watch a");
  EXPECT_THAT(Exec({"select 1", "set a 1"}), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(store_.writes, 0);
}

TEST_F(TransactionsTest, CommandsAcrossGroupsAreCountedAndMayBeRefused) {
  int lines = 0;
  facts_.log = [&lines](Severity, std::string_view, const std::string&) {
    ++lines;
  };
  const std::vector<std::string> across = {
      "mset a 1 b 2",  "msetnx a 1 b 2",  "mget a b",     "exists a b",
      "copy a c",      "rename a c",      "renamenx c d", "unlink b c",
      "copy d d db 1", "msetex 2 a 1 b 2"};
  for (const std::string& line : across) EXPECT_NE(Say(line)[0], '-') << line;
  EXPECT_EQ(Exec({"mset a 1 b 2", "get b"}), "*2\r\n+OK\r\n$1\r\n2\r\n");
  EXPECT_THAT(Say("info stats"), HasSubstr("cross_group_commands:11\r"));
  EXPECT_EQ(lines, 1);

  facts_.refuses_cross_group = true;
  store_.writes = 0;
  for (const std::string& line : across) {
    EXPECT_THAT(Say(line), StartsWith("-CROSSSLOT")) << line;
    EXPECT_THAT(Exec({line}), StartsWith("*1\r\n-CROSSSLOT")) << line;
  }
  EXPECT_THAT(Exec({"set a 1", "set b 1"}), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(store_.writes, 0);
  EXPECT_EQ(Say("mset a 1 a 2"), "+OK\r\n");
  EXPECT_EQ(Exec({"incr a", "del a a"}), "*2\r\n:3\r\n:1\r\n");
}

TEST_F(TransactionsTest, KeyThatIsNamedTwiceIsReadOnce) {
  Say("set k v");
  EXPECT_EQ(Exec({"get k", "get k"}), "*2\r\n$1\r\nv\r\n$1\r\nv\r\n");
  EXPECT_EQ(store_.gets, 1);
  EXPECT_EQ(Say("mget k k"), "*2\r\n$1\r\nv\r\n$1\r\nv\r\n");
  EXPECT_EQ(store_.snapshots, 1);
}

}  // namespace
}  // namespace whale::gateway::transactions_test
