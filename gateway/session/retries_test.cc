// Replies that keep client libraries from repeating a write.
#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::retries_test {
namespace {

class RetriesTest : public SessionTest {
 protected:
  // The first word of each line.
  static std::string CodesOf(const std::string& replies) {
    std::vector<std::string> codes =
        absl::StrSplit(replies, "\r\n", absl::SkipEmpty());
    for (std::string& code : codes) code = code.substr(0, code.find(' '));
    return absl::StrJoin(codes, " ");
  }
  // The write of the key "hot" fails, after or before all other requests.
  std::string WithHotKey(const std::string& pipeline, bool fails_first) {
    Connect(&database_);
    store_.before_write = [this](const std::string& key) {
      if (key == "hot") store_.next_write_answer = absl::UnavailableError("x");
    };
    Send(pipeline);
    while (fails_first && store_.RunFirst()) {
    }
    return CodesOf(Receive());
  }
  bool HasUnreadInput() const override { return has_unread_input_; }

  bool has_unread_input_ = false;
};

TEST_F(RetriesTest, TryAgainIsAloneIfALaterWriteHasRunOrMay) {
  const std::pair<std::string, std::string> cases[] = {
      {"", "-TRYAGAIN"},
      {"exists other\r\n", "-TRYAGAIN :0"},
      {"set wrong\r\n", "-TRYAGAIN -ERR"},
      {"set a v\r\n", "-TRYAGAIN_ALONE +OK"},
      {"exists other\r\nset a v\r\n", "-TRYAGAIN_ALONE :0 +OK"},
      // These have not started when the first command fails.
      {"multi\r\nset a v\r\nexec\r\n", "-TRYAGAIN_ALONE +OK +QUEUED *1 +OK"},
      {"strlen hot\r\nset a v\r\n", "-TRYAGAIN_ALONE :1 +OK"},
      {"*3\r\n$3\r\nset\r\n", "-TRYAGAIN_ALONE"}};
  for (const bool fails_first : {false, true}) {
    for (const auto& [rest, codes] : cases) {
      EXPECT_EQ(WithHotKey("set hot v\r\n" + rest, fails_first), codes) << rest;
    }
  }
}

TEST_F(RetriesTest, InputInTheSocketCountsAsAWrite) {
  has_unread_input_ = true;
  EXPECT_EQ(WithHotKey("set hot v\r\n", false), "-TRYAGAIN_ALONE");
  EXPECT_EQ(facts_.Errors(), (ErrorCounts{{{"set", "TRYAGAIN"}, 1}}));
}

TEST_F(RetriesTest, SkippedWritesOfATransactionDoNotCount) {
  EXPECT_EQ(WithHotKey("multi\r\nset hot v\r\nset a v\r\nexec\r\n", false),
            "+OK +QUEUED +QUEUED *2 -TRYAGAIN -TRYAGAIN");
}

TEST_F(RetriesTest, StartedWritesOfABulkCountAndItsLastIsSkipped) {
  facts_.bulk_multi = 3;
  for (const bool fails_first : {false, true}) {
    EXPECT_THAT(WithHotKey("multi\nset hot v\nset a v\nset last v\nexec\n",
                           fails_first),
                testing::EndsWith("*3 -TRYAGAIN_ALONE +OK -TRYAGAIN"));
    EXPECT_FALSE(store_.values.contains("last"));
  }
}

TEST_F(RetriesTest, FlagKeepsThePlainWord) {
  facts_.has_plain_tryagain = true;
  EXPECT_EQ(WithHotKey("set hot v\r\nset a v\r\n", false), "-TRYAGAIN +OK");
}

TEST_F(RetriesTest, GivingUpRepliesToEachCommandThatHasStarted) {
  Send("ping\r\nincr a\r\nincr b\r\nget a\r\ndbsize\r\nincr c\r\n");
  store_.RunOne();
  session_->GiveUp();
  EXPECT_TRUE(session_->is_over());
  EXPECT_EQ(CodesOf(Receive()), "+PONG :1 -UNCERTAIN -UNCERTAIN");
  EXPECT_FALSE(store_.values.contains("c"));
}

TEST_F(RetriesTest, GivingUpCompletesTheArrayOfAnExec) {
  Send("multi\r\nincr a\r\nincr b\r\nincr c\r\nincr d\r\nexec\r\n");
  store_.RunOne();
  session_->GiveUp();
  EXPECT_THAT(CodesOf(Receive()),
              testing::EndsWith("*4 :1 -UNCERTAIN -UNCERTAIN -UNCERTAIN"));
}

TEST_F(RetriesTest, ClusterHearsOfARetryOnlyFromTheConnectionThatHasLost) {
  store_.groups = {.shards = 1};
  const auto is_retry_after = [this](int64_t pause_ms) {
    stats().set_now_ns(stats().now_ns() + pause_ms * 1'000'000);
    Say("watch other h");
    OtherSays("hincrby h n 1");
    EXPECT_EQ(Exec({"set page v"}), "*-1\r\n");
    return std::exchange(store_.retries, 0) > 0;
  };
  EXPECT_FALSE(is_retry_after(0));
  EXPECT_TRUE(is_retry_after(0));
  EXPECT_TRUE(is_retry_after(0));
  EXPECT_EQ(store_.starving_tries, 0);
  EXPECT_TRUE(is_retry_after(0));
  EXPECT_EQ(store_.starving_tries, 1);
  EXPECT_TRUE(is_retry_after(100));
  EXPECT_EQ(store_.starving_tries, 2);
  EXPECT_FALSE(is_retry_after(800));
  EXPECT_EQ(store_.starving_tries, 2);
  Connect(&database_);
  EXPECT_FALSE(is_retry_after(0));
}

TEST_F(RetriesTest, ClusterHearsOfTheGatewaysOwnRetries) {
  Say("hset h n 1");
  int losses = 2;
  store_.before_write = [&](const std::string& key) {
    if (losses-- > 0) store_.values[key].version = ++store_.last_version;
  };
  EXPECT_EQ(Say("hincrbyfloat h n 1"), "$1\r\n2\r\n");
  EXPECT_EQ(store_.retries, 2);
}

TEST_F(RetriesTest, StepThatReadsABusyKeyStarvesButARunDoesNot) {
  store_.groups = {.shards = 1};
  Say("set busy 1");
  const auto pipe_until_starving = [this](const std::string& pipeline) {
    store_.batches = store_.starving_tries = 0;
    Send(pipeline);
    while (store_.RunFirst()) {
      if (store_.batches < 4 || store_.starving_tries == 0)
        store_.values["busy"].version = ++store_.last_version;
    }
    return CodesOf(Receive());
  };
  EXPECT_EQ(pipe_until_starving("copy busy other\n"), ":1");
  EXPECT_EQ(store_.batches, 5);
  EXPECT_EQ(store_.starving_tries, 2);
  EXPECT_EQ(pipe_until_starving("incr a\nget busy\nincr a\n"), ":1 $1 1 :2");
  EXPECT_EQ(store_.batches, 8);
  EXPECT_EQ(store_.starving_tries, 0);
  Connect(&database_);
  EXPECT_EQ(pipe_until_starving("incr a\nmget a busy\nincr a\n"),
            ":3 *2 $1 3 $1 1 :4");
  EXPECT_EQ(store_.batches, 1);
}

}  // namespace
}  // namespace whale::gateway::retries_test
