// Every command replies within one timeout, unless it makes progress.
#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::deadline_test {
namespace {

using ::testing::ContainsRegex;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kWritesOfEachKind[] = {
    "set k 1\r\n",
    "incr k\r\n",
    "setrange k 0 9\r\n",
    "hset h f v\r\n",
    "mset k 1 b 2\r\n",
    "msetnx x 1 y 2\r\n",
    "del k b\r\n",
    "rename k b\r\n",
    "multi\r\nincr k\r\nexec\r\n",
    "multi\r\nincr k\r\nget b\r\nincr b\r\nget k\r\nexec\r\n",
    "eval \"return redis.call('incr', KEYS[1])\" 1 k\r\n",
    "eval \"return redis.call('del', unpack(redis.call('keys', '*')))\" 0\r\n",
    "flushall\r\n"};
constexpr const char* kReadsOfEachKind[] = {
    "get k\r\n",      "mget k b\r\n", "exists k b\r\n",
    "sunion x y\r\n", "watch k\r\n",  "keys *\r\n",
    "scan 0\r\n",     "dbsize\r\n",   "randomkey\r\n"};

class OneDeadlineTest : public WorkerTest {
 protected:
  OneDeadlineTest() { Say("mset k 0 b 0"); }

  // The second client waits for the first one where they share a key.
  void ExpectErrorJustInTime(const std::string& request) {
    SCOPED_TRACE(request);
    Arrive("incr k\r\nhset h f v\r\n");
    Pass(2000);
    Session& client = Arrive(request);
    Pass(4200);
    EXPECT_FALSE(client.is_done());
    Pass(300);
    EXPECT_TRUE(client.is_done());
    EXPECT_THAT(CodesOf(client), ContainsRegex("-TRYAGAIN|-UNCERTAIN"));
  }
  void RunAside(absl::AnyInvocable<void()> job,
                absl::AnyInvocable<void()> done) override {
    side_.push_back(std::move(job));
    side_.push_back(std::move(done));
  }

  std::vector<absl::AnyInvocable<void()>> side_;
};

TEST_F(OneDeadlineTest, EachKindOfCommandFailsJustInTime) {
  shards_.stalled_prefix = "";
  for (const uint32_t shards : {1u, 3u}) {
    store_.groups = {.shards = shards};
    for (const bool serves_reads : {true, false}) {
      shards_.serves_reads = serves_reads;
      for (const char* write : kWritesOfEachKind) ExpectErrorJustInTime(write);
    }
    for (const char* read : kReadsOfEachKind) ExpectErrorJustInTime(read);
  }
  EXPECT_FALSE(cluster_.executor().needs_sweeps());
}

TEST_F(OneDeadlineTest, PipelineBehindAStallFailsTogetherAndNeverRuns) {
  shards_.stalled_prefix = "";
  std::string pipeline = "incr k\r\nincr k\r\nget k\r\n";
  for (const char* write : kWritesOfEachKind) pipeline += write;
  for (const char* read : kReadsOfEachKind) pipeline += read;
  Session& client = Arrive(pipeline + "ping\r\nincr k\r\n");
  shards_.stalled_prefix.reset();
  store_.writes = 0;
  Pass(4500);
  EXPECT_THAT(CodesOf(client),
              testing::StartsWith("-TRYAGAIN_ALONE -TRYAGAIN_ALONE"));
  EXPECT_THAT(CodesOf(client), EndsWith("-TRYAGAIN_ALONE +PONG -TRYAGAIN"));
  EXPECT_EQ(store_.writes, 0);

  input_ns_ = stats().now_ns();
  client.parser().Append("incr k\r\n");
  client.Run();
  Pass(100);
  EXPECT_THAT(CodesOf(client), EndsWith(":1"));
}

TEST_F(OneDeadlineTest, CommandBehindItsOwnStallGetsTheRestOfItsTime) {
  shards_.stalled_prefix = "";
  for (const char* request : kReadsOfEachKind) {
    Session& client = Arrive("del k x\r\n");
    Pass(3000);
    input_ns_ = stats().now_ns();
    client.parser().Append(request);
    client.Run();
    Pass(4400);
    EXPECT_FALSE(client.is_done()) << request;
    Pass(100);
    EXPECT_TRUE(client.is_done()) << request;
  }
}

TEST_F(OneDeadlineTest, MergedWritesThatWereSentAreUncertain) {
  shards_.stalled_prefix = "";
  shards_.serves_reads = true;
  for (const char* write : {"incr k\r\n", "hincrby h f 1\r\n"}) {
    shards_.stalled_writes = 0;
    Arrive(write);
    Pass(1000);
    Session& older = Arrive(write);
    Pass(200);
    Session& younger = Arrive(write);
    Pass(3200);
    Session& fresh = Arrive(write);
    Pass(1000);
    EXPECT_EQ(shards_.stalled_writes, 2);
    Pass(100);
    EXPECT_EQ(CodesOf(older) + CodesOf(younger), "-UNCERTAIN-UNCERTAIN");
    Pass(3300);
    EXPECT_EQ(CodesOf(fresh), "");
    Pass(100);
    EXPECT_EQ(CodesOf(fresh), "-UNCERTAIN");
  }
}

TEST_F(OneDeadlineTest, MergedWritesThatWereNotSentKeepTheirOwnTime) {
  shards_.timeout = absl::UnavailableError("no primary");
  for (const char* write : {"incr k\r\n", "hincrby h f 1\r\n"}) {
    shards_.stalled_prefix = "";
    Arrive(write);
    Pass(2000);
    Session& older = Arrive(write);
    Pass(1000);
    Session& younger = Arrive(write);
    Pass(3400);
    shards_.stalled_prefix.reset();
    Pass(100);
    EXPECT_EQ(CodesOf(older), "-TRYAGAIN");
    EXPECT_EQ(CodesOf(younger), ":1");
  }
}

TEST_F(OneDeadlineTest, ConflictsEndAtTheDeadline) {
  facts_.max_losing_time = absl::InfiniteDuration();
  store_.before_write = [this](const std::string& key) {
    store_.values[key].version = ++store_.last_version;
  };
  Session& client = Arrive("incrbyfloat k 1\r\n");
  for (int i = 0; i < 46 && store_.RunFirst(); ++i) Pause(100);
  EXPECT_THAT(client.output(), HasSubstr("-TRYAGAIN nothing was written"));
}

TEST_F(OneDeadlineTest, WhatMakesProgressMayTakeManyTimeouts) {
  facts_.merges_writes = false;
  std::string keys, pairs, pipeline;
  for (int i = 0; i < 1000; ++i) {
    absl::StrAppend(&keys, " k", i);
    absl::StrAppend(&pairs, " k", i, " 1");
    if (i < 20)
      absl::StrAppend(&pipeline, "incr k\r\nincr k\r\nget k\r\nincr b\r\n");
  }
  for (const std::string& request :
       {pipeline + "ping", "multi\r\n" + pipeline + "exec", "mset" + pairs,
        "mget" + keys, "del" + keys.substr(keys.find(" k20 ")),
        std::string("keys *"),
        std::string("eval \"return #redis.call('keys', '*')\" 0"),
        std::string("flushall")}) {
    const int64_t begin_ns = stats().now_ns();
    Session& client = Arrive(request + "\r\nincr k\r\n");
    while (store_.in_flight() > 0) {
      Pause(3000);
      // So its requests would not have timed out.
      EXPECT_FALSE(client.replies().calls().front()->IsOverdue())
          << request.substr(0, 9);
      for (size_t left = store_.in_flight(); left > 0; --left)
        store_.RunFirst();
    }
    EXPECT_GT(stats().now_ns() - begin_ns, 2 * facts_.deadline.timeout_ns);
    EXPECT_TRUE(client.is_done());
    EXPECT_THAT(CodesOf(client), Not(HasSubstr("-")));
  }
}

// Keys that begin with "s" stall. The test says when the others reply.
class SentWriteTest : public OneDeadlineTest {
 protected:
  SentWriteTest() {
    facts_.orders_by_group = true;  // else only one write is sent at a time
    shards_.stalled_prefix = "s";
    shards_.serves_reads = true;
  }
  void ReplyAfter(int64_t duration_ms) {
    Pause(duration_ms);
    ASSERT_TRUE(store_.RunFirst());
  }
};

TEST_F(SentWriteTest, FailsOneTimeoutAfterTheLastEarlierReply) {
  for (const std::string write :
       {"hincrby s f 1", "sadd s m", "append s x", "incr s", "set s 1", "del s",
        "expire s 9", "mset s 1", "incrbyfloat s 1"}) {
    SCOPED_TRACE(write);
    store_.values.clear();
    shards_.stalled_writes = 0;
    Session& client =
        Arrive("hset x f v\r\nhset y f v\r\n" + write + "\r\nhset s3 f v\r\n");
    while (store_.in_flight() > 2) store_.RunOne();  // the read of a draft
    ASSERT_GE(shards_.stalled_writes, 2);
    ReplyAfter(4000);
    ReplyAfter(4000);
    Pause(4400);
    EXPECT_EQ(CodesOf(client), ":1 :1");
    Pause(100);
    EXPECT_EQ(CodesOf(client), ":1 :1 -UNCERTAIN -UNCERTAIN");
  }
}

TEST_F(SentWriteTest, GetsNoTimeFromLaterCommandsOrOtherConnections) {
  Session& client = Arrive("hset s f v\r\nhset x f v\r\nhset s2 f v\r\n");
  Arrive("hset y f v\r\nhset z f v\r\n");
  ReplyAfter(2000);
  ReplyAfter(2000);
  Pass(500);
  EXPECT_EQ(CodesOf(client), "-UNCERTAIN :1 -UNCERTAIN");
}

TEST_F(SentWriteTest, OfSeveralConnectionsKeepsItsDeadline) {
  Arrive("hset s f v\r\n");
  Pause(3000);
  Arrive("hset x f v\r\nhset s f v\r\n");
  Session& other = Arrive("hset s f v\r\n");
  ReplyAfter(4000);
  Pause(500);
  EXPECT_EQ(shards_.stalled_writes, 2);
  EXPECT_EQ(CodesOf(other), "-UNCERTAIN");
}

TEST_F(OneDeadlineTest, TimeInWhichTheClientDoesNotReadDoesNotCount) {
  facts_.max_reply_bytes = 4;
  Session& client = Arrive("ping\r\nincr k\r\n");
  Pass(20'000);
  EXPECT_EQ(std::exchange(client.output(), {}), "+PONG\r\n");
  client.Run();
  Pass(100);
  EXPECT_EQ(CodesOf(client), ":1");
}

TEST_F(OneDeadlineTest, SlowScriptMayRunLongButNotWaitLong) {
  facts_.quick_time = absl::ZeroDuration();
  facts_.script_timeout = absl::Hours(1);
  const std::string slow =
      "eval \"for i = 1, 1e5 do end return redis.call('incr', KEYS[1])\" 1 ";
  Session& running = Arrive(slow + "k\r\nincr k\r\n");
  Session& waiting = Arrive(slow + "b\r\n");
  Serve();
  ASSERT_EQ(side_.size(), 4u);
  side_[0]();
  Pass(4500);
  EXPECT_EQ(CodesOf(waiting), "-TRYAGAIN");
  Pass(10'000);
  for (size_t i = 1; i < 4; ++i) side_[i]();
  Serve();
  EXPECT_EQ(CodesOf(running), ":1 :2");
  EXPECT_EQ(store_.values["b"].value, "0");
}

}  // namespace
}  // namespace whale::gateway::deadline_test
