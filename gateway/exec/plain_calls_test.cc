// Reads that a snapshot serves, and writes that form a sequence.
// property_test.cc judges their results beside other clients.
#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gateway/protocol/command.h"
#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::plain_calls_test {
namespace {

using ::testing::EndsWith;
using ::testing::StartsWith;

// Each '#' becomes the number of the repetition.
std::string Repeat(const std::string& form, int count) {
  std::string text;
  for (int i = 0; i < count; ++i)
    text += absl::StrReplaceAll(form, {{"#", absl::StrCat(i)}});
  return text;
}

class PlainCallsTest : public WorkerTest {
 protected:
  PlainCallsTest() {
    store_.groups = {.shards = 1};
    facts_.refuses_cross_group = true;
    Say("mset a 0 b 0");
    Say("hset hash f v");
  }
  void Start(const std::string& pipeline) {
    store_.batches = store_.sequences = store_.snapshots = store_.gets = 0;
    Send(pipeline);
  }
  std::string Pipe(const std::string& pipeline) {
    Start(pipeline);
    return Receive();
  }
  // Somebody else changes both keys after each request.
  std::string PipeBesideWriter(const std::string& pipeline) {
    Start(pipeline);
    for (int round = 1; store_.RunFirst(); ++round) {
      for (const char* key : {"a", "b"})
        store_.values[key] = {absl::StrCat(round), ++store_.last_version};
    }
    store_.values["a"].value = store_.values["b"].value = "0";
    return Receive();
  }
};

TEST_F(PlainCallsTest, ReadsOfSeveralKeysTakeOneSnapshotBesideAnyWriter) {
  store_.page_bytes = shards_.page_bytes = 5;
  for (const auto& [pipeline, end] :
       {std::pair<std::string, std::string>{"mget a hash b\n",
                                            "$1\r\n0\r\n$-1\r\n$1\r\n0\r\n"},
        {"exists a none b a\n", ":3\r\n"},
        {"get a\nexists hash\nmget b a\n",
         ":1\r\n*2\r\n$1\r\n0\r\n$1\r\n0\r\n"},
        {Repeat("get a\nget b\n", 4), Repeat("$1\r\n0\r\n", 8)},
        {"multi\nget a\nhlen hash\nstrlen b\nget b\nexec\n",
         "$1\r\n0\r\n:1\r\n:1\r\n$1\r\n0\r\n"}}) {
    EXPECT_THAT(PipeBesideWriter(pipeline), EndsWith(end)) << pipeline;
    EXPECT_EQ(store_.snapshots, 1) << pipeline;
    EXPECT_EQ(store_.batches, 0) << pipeline;
  }
}

TEST_F(PlainCallsTest, ExecThatOnlyReadsChecksOnlyItsWatch) {
  Say("watch hash");
  EXPECT_THAT(PipeBesideWriter("multi\nget a\nget b\nexec\n"),
              EndsWith("*2\r\n$1\r\n0\r\n$1\r\n0\r\n"));
  EXPECT_EQ(store_.batches, 1);
}

TEST_F(PlainCallsTest, MGetTakesMoreKeysThanADraft) {
  std::vector<std::string> mget(100'001, "none");
  mget.front() = "mget";
  mget.back() = "b";
  store_.snapshots = 0;
  EXPECT_THAT(Do(mget), EndsWith("$-1\r\n$1\r\n0\r\n"));
  EXPECT_EQ(store_.snapshots, 1);
}

TEST_F(PlainCallsTest, SnapshotThatAFailoverEndsBeginsAgain) {
  store_.page_bytes = 3;
  for (const auto& [command, end] :
       {std::pair{"mget a b\n", "*2\r\n$1\r\n0\r\n$1\r\n0\r\n"},
        {"multi\nget a\nget b\nexec\n", "*2\r\n$1\r\n0\r\n$1\r\n0\r\n"},
        {"keys h*\n", "*1\r\n$4\r\nhash\r\n"}}) {
    store_.next_page_answer = absl::AbortedError("");
    EXPECT_THAT(Pipe(command), EndsWith(end));
    EXPECT_EQ(store_.snapshots, 2);
  }
}

TEST_F(PlainCallsTest, SplitRefusesMGetAndRestartsKeys) {
  Start("mget a b\n");
  store_.groups = {.shards = 2};
  EXPECT_THAT(Receive(), StartsWith("-CROSSSLOT"));
  Start("keys *\n");
  ASSERT_TRUE(store_.RunOne());
  store_.groups = {.shards = 3};
  EXPECT_THAT(Receive(), StartsWith("*3\r\n"));
}

TEST_F(PlainCallsTest, NearBackupKeepsItsGets) {
  store_.has_near_backup = true;
  Pipe(Repeat("get a\n", 20));
  EXPECT_EQ(store_.snapshots, 0);
}

TEST_F(PlainCallsTest, WritesTakeOneRequestAndCannotLose) {
  EXPECT_EQ(
      PipeBesideWriter("incr a\nset c 5 ex 100\ndecrby c 2\nmset d 1 e 2\n"
                       "psetex d 9000 7\nincrby e -9\ndecr a\n"),
      ":1\r\n+OK\r\n:3\r\n+OK\r\n+OK\r\n:-7\r\n:0\r\n");
  EXPECT_EQ(store_.gets, 0);
  EXPECT_EQ(store_.sequences, 1);
  EXPECT_EQ(store_.batches, 1);
  EXPECT_EQ(store_.values["c"].lifetime, absl::Seconds(100));
  EXPECT_EQ(store_.values["d"].lifetime, absl::Seconds(9));
}

TEST_F(PlainCallsTest, IncrementThatFailsGetsItsOwnErrorInItsPlace) {
  EXPECT_THAT(Pipe("incr a\nincr b\nincr hash\nset hash 1\nincr hash\n"),
              testing::AllOf(StartsWith(":1\r\n:1\r\n-WRONGTYPE"),
                             EndsWith("+OK\r\n:2\r\n")));
}

TEST_F(PlainCallsTest, SumsThatExceedAReplyTakeFurtherRequests) {
  EXPECT_EQ(Pipe(Repeat("incrby n# 1000000\n", 1000)),
            Repeat(":1000000\r\n", 1000));
  EXPECT_EQ(store_.sequences, 3);
  EXPECT_EQ(store_.gets, 0);
}

TEST_F(PlainCallsTest, UnknownOutcomeIsNotRepeated) {
  store_.next_write_answer = absl::DeadlineExceededError("x");
  EXPECT_EQ(Pipe("incr a\nincr b\n"), "-UNCERTAIN x\r\n-UNCERTAIN x\r\n");
  EXPECT_EQ(store_.values["a"].value + store_.values["b"].value, "11");
}

TEST_F(PlainCallsTest, WritesQueueBehindAStepOfTheirKey) {
  Session& step = Arrive("incrbyfloat a 1\n");
  Session& pipeline = Arrive("set a 5\nset b 5\n");
  while (store_.RunOne()) {
  }
  EXPECT_EQ(CodesOf(step), "$1 1");
  EXPECT_EQ(CodesOf(pipeline), "+OK +OK");
  EXPECT_EQ(store_.sequences, 0);
}

TEST_F(PlainCallsTest, Version21GetsNeitherRequest) {
  store_.cluster_version = kVersion22 - 1;
  store_.snapshots = 0;
  for (const char* pipeline : {"incr a\nincr b\n", "mget a b\n", "keys *\n"}) {
    EXPECT_THAT(Pipe(pipeline), testing::Not(StartsWith("-")));
    EXPECT_EQ(store_.snapshots + store_.sequences, 0);
  }
}

}  // namespace
}  // namespace whale::gateway::plain_calls_test
