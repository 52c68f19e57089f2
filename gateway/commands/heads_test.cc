// Commands that only ask about a key fetch none of its value.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gateway/protocol/command.h"
#include "gateway/state/script_cache.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::heads_test {
namespace {

class HeadsTest : public SessionTest {
 protected:
  HeadsTest() {
    store_.groups = {.shards = 1};
    Fill();
  }
  void Fill() {
    Do({"set", "large", large_, "px", "7000"});
    Say("hset hash f v");
    Say("sadd set m");
    store_.gets = store_.heads = 0;
  }
  // The store counts a head as a get, too.
  int fetched_values() const { return store_.gets - store_.heads; }

  const std::string large_ = std::string(100'000, 'v');
  const std::vector<std::pair<std::string, std::string>> questions_ = {
      {"exists large", ":1\r\n"},
      {"exists large absent hash large", ":3\r\n"},
      {"touch absent", ":0\r\n"},
      {"ttl large", ":7\r\n"},
      {"pttl large", ":7000\r\n"},
      {"expiretime hash", ":-1\r\n"},
      {"pexpiretime absent", ":-2\r\n"},
      {"type large", "+string\r\n"},
      {"type hash", "+hash\r\n"},
      {"type set", "+set\r\n"},
      {"type absent", "+none\r\n"},
      {"strlen large", ":100000\r\n"},
      {"strlen hash", absl::StrCat("-", std::string(kWrongType), "\r\n")},
      {"memory usage large", ":100069\r\n"},
      {"msetnx large v other v", ":0\r\n"},
      {"set large v nx", "$-1\r\n"},
      {"setnx large v", ":0\r\n"}};
};

TEST_F(HeadsTest, QuestionsFetchNoValueAloneOrTogether) {
  std::string pipeline, replies;
  std::vector<std::string> lines;
  for (const auto& [line, reply] : questions_) {
    EXPECT_EQ(Say(line), reply) << line;
    pipeline += line + "\r\n";
    replies += reply;
    lines.push_back(line);
  }
  Send(pipeline);
  EXPECT_EQ(Receive(), replies);
  Send("ttl large\r\ntype hash\r\nstrlen large\r\n");
  EXPECT_EQ(Receive(), ":7\r\n+hash\r\n:100000\r\n");
  EXPECT_EQ(Say("watch large"), "+OK\r\n");
  EXPECT_EQ(Exec(lines), absl::StrCat("*", lines.size(), "\r\n", replies));
  EXPECT_EQ(Say("scan 0 type set count 100"),
            "*2\r\n$1\r\n0\r\n*1\r\n$3\r\nset\r\n");
  EXPECT_EQ(Say("del large hash absent"), ":2\r\n");
  EXPECT_EQ(fetched_values(), 0);
}

TEST_F(HeadsTest, QuestionsFetchNoValueAcrossGroupsOrInAnotherDatabase) {
  store_.groups = {.shards = 3};
  Say("select 3");
  EXPECT_EQ(Say("exists large"), ":0\r\n");
  Fill();
  for (const auto& [line, reply] : questions_)
    EXPECT_EQ(Say(line), reply) << line;
  EXPECT_EQ(fetched_values(), 0);
}

TEST_F(HeadsTest, ScanTakesTypesFromTheList) {
  const auto expect_types = [this] {
    for (const auto& [type, keys] : {std::pair("string", "*1\r\n$5\r\nlarge"),
                                     {"HASH", "*1\r\n$4\r\nhash"},
                                     {"set", "*1\r\n$3\r\nset"},
                                     {"set match h*", "*0"},
                                     {"list", "*0"},
                                     {"none", "*0"}}) {
      EXPECT_EQ(Say(absl::StrCat("scan 0 count 100 type ", type)),
                absl::StrCat("*2\r\n$1\r\n0\r\n", keys, "\r\n"))
          << type;
    }
  };
  // Any client can store such values, and they are neither hashes nor sets.
  store_.values["empty"] = {.version = 1, .typed = true};
  store_.values["other"] = {.value = "?", .version = 1, .typed = true};
  expect_types();
  EXPECT_EQ(store_.gets, 0);
  Say("select 3");
  Fill();
  expect_types();
  EXPECT_EQ(store_.gets, 0);
  EXPECT_EQ(fetched_values(), 0);
}

TEST_F(HeadsTest, ScriptsFetchOnlyTheValuesThatTheyUse) {
  const std::string script = "return redis.call('STRLEN', KEYS[1] or 'large')";
  EXPECT_EQ(Do({"eval", script, "0"}), ":100000\r\n");
  EXPECT_EQ(Do({"eval", script, "1", "large"}), ":100000\r\n");
  EXPECT_EQ(Do({"evalsha", Sha1Hex(script), "1", "large"}), ":100000\r\n");
  EXPECT_EQ(fetched_values(), 0);
  // The head that was read for the first command must not serve the second.
  EXPECT_EQ(Do({"eval",
                "if redis.call('exists', 'large') == 1 then "
                "return #redis.call('get', 'large') end",
                "0"}),
            ":100000\r\n");
  EXPECT_EQ(Do({"eval", "return #redis.call('set', KEYS[1], 'v', 'nx', 'get')",
                "1", "large"}),
            ":100000\r\n");
  EXPECT_EQ(fetched_values(), 2);
}

TEST_F(HeadsTest, WritesAfterAHeadKeepWhatTheyDoNotChange) {
  EXPECT_EQ(Exec({"strlen large", "set large v nx", "append large w",
                  "strlen large"}),
            "*4\r\n:100000\r\n$-1\r\n:100001\r\n:100001\r\n");
  EXPECT_EQ(store_.values.at("large").value, large_ + "w");
  EXPECT_EQ(Exec({"set large short keepttl", "strlen large", "ttl large"}),
            "*3\r\n+OK\r\n:5\r\n:7\r\n");
  EXPECT_EQ(Say("get large"), "$5\r\nshort\r\n");
}

TEST_F(HeadsTest, TransactionRunsAgainIfALengthHasChanged) {
  Send("multi\r\nstrlen large\r\nset other v\r\nexec\r\n");
  ASSERT_TRUE(store_.RunOne());
  store_.values["large"] = {"abc", ++store_.last_version};
  EXPECT_TRUE(Receive().ends_with("*2\r\n:3\r\n+OK\r\n"));
  EXPECT_EQ(fetched_values(), 0);
}

}  // namespace
}  // namespace whale::gateway::heads_test
