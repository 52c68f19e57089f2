// How the commands of a pipeline share commits, and which of them pass a
// stalled one. property_test.cc judges their results.
#include <gmock/gmock.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "gateway/protocol/command.h"
#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::lines_test {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string Hit(const std::string& keys) {
  return "eval \"return redis.call('incr', KEYS[1] or 'n')\" " + keys + "\n";
}

// Each '#' becomes the number of the repetition.
std::string Repeat(const std::string& form, int count) {
  std::string text;
  for (int i = 0; i < count; ++i) {
    text += absl::StrReplaceAll(form, {{"#", absl::StrCat(i)}});
  }
  return text;
}

class RunsTest : public WorkerTest {
 protected:
  RunsTest() { store_.groups = {.shards = 1}; }

  // Notes the last letter of each key that a write is tried on.
  void NoteWrites() {
    written_.clear();
    store_.before_write = [this](const std::string& key) {
      written_ += key.back();
    };
  }
  std::string Pipe(const std::string& pipeline) {
    store_.batches = store_.writes = store_.gets = 0;
    Send(pipeline);
    return Receive();
  }

  std::string written_;
};

TEST_F(RunsTest, ThousandCommandsOfEachMixShareOneCommit) {
  const std::string web =
      "get p#\nset p# v\nincr r#\nexpire r# 600\nhset u# seen 1\nhget u# seen\n"
      "del p#\nget r#\n";
  for (const std::string& pipeline :
       {Repeat("set s# v\n", 1000), Repeat("get a#\nset b# v\n", 500),
        Repeat(web, 125), Repeat("incr one\nget one\n", 500),
        Repeat(Hit("1 h#"), 1000),
        Repeat("multi\nincr m#\nexpire m# 600\nexec\n", 250)}) {
    EXPECT_THAT(Pipe(pipeline), Not(HasSubstr("\n-")));
    EXPECT_EQ(store_.batches, 1) << pipeline.substr(0, 20);
  }
}

TEST_F(RunsTest, LoneCommandsAndUpdatesOfOneKeyReadNothing) {
  for (const std::string& pipeline :
       {Repeat("incr n\n", 1), Repeat("incr n\n", 99),
        Repeat("hincrby h f 1\n", 99)}) {
    Pipe(pipeline);
    EXPECT_EQ(store_.gets + store_.batches, 0);
    EXPECT_LE(store_.writes, 2);
  }
}

TEST_F(RunsTest, KeysThatARunHasSetAreNotRead) {
  EXPECT_THAT(Pipe("set a 1\nmset b 2 c 3\nincr a\nincr c\n"),
              EndsWith(":2\r\n:4\r\n"));
  EXPECT_EQ(store_.gets, 0);
  EXPECT_EQ(store_.batches, 1);
}

TEST_F(RunsTest, RunOfOverwritesKeepsTheLimitOnKeys) {
  store_.cluster_version = kVersion22 - 1;  // plain writes form runs too
  Pipe(Repeat("mset a# v b# v c# v\n", 1000));
  EXPECT_EQ(store_.values.size(), 3000u);
  EXPECT_EQ(store_.batches, 2);
}

TEST_F(RunsTest, EachCommandIsCountedOnce) {
  EXPECT_THAT(Pipe("set a x\nincr a\nget a\n" + Hit("1 b") +
                   "multi\nincr b\nget c\nexec\n"),
              StartsWith("+OK\r\n-ERR value is not an integer"));
  for (const auto& [name, calls] : {std::pair{"set", 1u},
                                    {"incr", 3u},
                                    {"get", 2u},
                                    {"eval", 1u},
                                    {"exec", 1u}}) {
    const CommandStats& counts = stats().commands[IndexOf(*FindCommand(name))];
    EXPECT_EQ(counts.calls.value(), calls) << name;
    EXPECT_EQ(counts.failed.value(), calls == 3 ? 1u : 0u) << name;
  }
  EXPECT_EQ(stats().hits.value(), 1u);
  EXPECT_EQ(stats().misses.value(), 1u);
}

TEST_F(RunsTest, WatchesSeeLastWritesInOrderOrWithoutMergingAll) {
  for (const auto& [merges, written] :
       {std::pair{true, "acb"}, {false, "cbacb"}}) {
    facts_.merges_writes = merges;
    NoteWrites();
    Pipe("set c 1\nset b 1\nset a 1\nincr c\nincr b\nget a\n");
    EXPECT_EQ(written_, written);
  }
}

TEST_F(RunsTest, StoppedScriptGetsItsOwnErrorAndUndoesOnlyItself) {
  EXPECT_THAT(Pipe("incr a\nincr b\neval \"redis.call('incr', 'a') "
                   "redis.call('flushall')\" 1 a\n"
                   "incr a\nincr b\n"),
              testing::AllOf(StartsWith(":1\r\n:1\r\n-CROSSSLOT"),
                             EndsWith(":2\r\n:2\r\n")));
  EXPECT_EQ(store_.batches, 2);
}

TEST_F(RunsTest, FullPoolRefusesOnlyTheCommandsThatNeedSpace) {
  Say("mset a 1 b 1");
  store_.is_full = true;
  EXPECT_EQ(Pipe("del a\nset c 1\nget b\ndel b\n"),
            ":1\r\n-OOM full\r\n$1\r\n1\r\n:1\r\n");
}

TEST_F(RunsTest, UnknownOutcomeIsThatOfAllWritesAndIsNotRepeated) {
  store_.next_write_answer = absl::DeadlineExceededError("x");
  EXPECT_EQ(Pipe("incr a\nget a\nincr b\n"),
            "-UNCERTAIN x\r\n-TRYAGAIN_ALONE x\r\n-UNCERTAIN x\r\n");
  EXPECT_EQ(store_.batches, 1);
}

TEST_F(RunsTest, CommandsOnALargeValueShareACommit) {
  for (const size_t bytes : {50'000, 3'000'000}) {
    Do({"hset", "large", "f", "v", "filler", std::string(bytes, 'v')});
    for (const char* command : {"hget large f\n", "hincrby large n 1\n"}) {
      EXPECT_THAT(Pipe(Repeat(absl::StrCat(command, "incr n#\n"), 300)),
                  Not(HasSubstr("\n-")));
      EXPECT_EQ(store_.batches, 1) << bytes << command;
    }
  }
  Pipe(Repeat("get a\n" + Encode({"set", "s#", std::string(300'000, 'v')}), 3));
  EXPECT_EQ(store_.batches, 1);
}

TEST_F(RunsTest, RunThatSavesLittleLeavesAHugeValueAtThePrimary) {
  Do({"hset", "huge", "f", "v", "filler", std::string(3'000'000, 'v')});
  store_.edit_requests = store_.selects = 0;
  EXPECT_THAT(
      Pipe(Repeat("hget huge f\n", 20) + Repeat("hincrby huge n 1\n", 9)),
      EndsWith(":9\r\n"));
  EXPECT_EQ(store_.batches, 0);
  EXPECT_GT(store_.selects, 0);
  EXPECT_GT(store_.edit_requests, 0);
}

TEST_F(RunsTest, RunIsShortenedIfItWouldFetchMuch) {
  for (int i = 0; i < 40; ++i)
    store_.values[absl::StrCat("k", i)] = {std::string(1'000'000, 'v'),
                                           ++store_.last_version};
  EXPECT_EQ(Pipe(Repeat("getrange k# 0 0\nincr n#\n", 40)),
            Repeat("$1\r\nv\r\n:1\r\n", 40));
  EXPECT_GE(store_.batches, 5);
  EXPECT_LE(store_.batches, 10);
}

TEST_F(RunsTest, RunEndsEarlyIfItWritesMuch) {
  const std::string pipeline = Repeat("setrange k# 59999 x\n", 100);
  EXPECT_EQ(Pipe(pipeline), Repeat(":60000\r\n", 100));
  EXPECT_GE(store_.batches, 5);
  EXPECT_LE(store_.batches, 7);
}

TEST_F(RunsTest, CommandsOnAKeyThatNeverRestsRunAloneAfterEightLosses) {
  Say("set busy 0");
  store_.before_write = [this](const std::string&) {
    store_.values["busy"].version = ++store_.last_version;
  };
  EXPECT_EQ(Pipe("incr a\nincr b\nappend busy 1\nincr a\nincr b\n"),
            ":1\r\n:1\r\n:2\r\n:2\r\n:2\r\n");
  EXPECT_EQ(store_.batches, 8 + 2);
}

TEST_F(RunsTest, RunsThatWaitForACommonKeyShareABatch) {
  store_.cluster_version = kVersion22 - 1;  // plain writes form runs too
  std::vector<std::string> pipelines(10);
  for (size_t i = 0; i < pipelines.size(); ++i)
    pipelines[i] = absl::StrCat("incr own", i, "\nincr n\n");
  EXPECT_THAT(Together(pipelines), EndsWith(":1\r\n:10\r\n"));
  EXPECT_LE(store_.batches, 2);
  EXPECT_EQ(store_.values["n"].value, "10");
}

// The second run stops, and so leaves the attempt of the first.
TEST_F(RunsTest, RunThatLeavesAnAttemptReleasesItsOtherKeys) {
  store_.cluster_version = kVersion22 - 1;  // plain writes form runs too
  Arrive("incr n\nincr a\n");
  Session& stopped = Arrive("incr n\neval \"redis.call('flushall')\" 1 own\n");
  ASSERT_TRUE(store_.RunFirst() && store_.RunFirst() && store_.RunFirst());
  ASSERT_EQ(store_.in_flight(), 1u);
  const auto waiting = cluster_.executor().queues().WithBacklog();
  const auto own = std::ranges::find(waiting, "own", &KeyQueue::key);
  ASSERT_NE(own, waiting.end());
  EXPECT_EQ((*own)->attempt, nullptr);
  Serve();
  EXPECT_EQ(CodesOf(stopped), ":2 -CROSSSLOT");
  EXPECT_FALSE(cluster_.executor().needs_sweeps());
}

TEST_F(RunsTest, SplitKeepsTheOrderOfWaitingCommands) {
  facts_.orders_by_group = true;
  Send("incr a\nincr b\nincr a\n");
  store_.groups = {.shards = 2};
  Send("incr a\nincr b\n");
  EXPECT_EQ(Receive(), ":1\r\n:1\r\n:2\r\n:3\r\n:2\r\n");
}

TEST_F(RunsTest, SplitKeepsTheOrderOfARunOfOverwrites) {
  Send("set a 1\nset b 1\nset a 2\nset b 2\n");
  store_.groups = {.shards = 2};
  NoteWrites();
  EXPECT_EQ(Receive(), Repeat("+OK\r\n", 4));
  EXPECT_EQ(written_, "abab");
  EXPECT_EQ(store_.values["a"].value + store_.values["b"].value, "22");
}

class LinesTest : public WorkerTest {
 protected:
  LinesTest() {
    store_.groups.key_tags = true;
    shards_.stalled_prefix = "slow";
  }

  // Returns true if a write of `key` runs before the stalled commands end.
  bool Passes(const std::string& key, const std::string& stalled) {
    store_.values.clear();
    const Session& client = Arrive(stalled + "set " + key + " 1\n");
    Serve();
    const bool has_passed = store_.values.contains(key);
    Pass(4500);
    EXPECT_TRUE(client.is_done()) << stalled;
    EXPECT_EQ(store_.values.contains(key), has_passed) << stalled;
    return has_passed;
  }
};

TEST_F(LinesTest, OnlyGroupOrderLetsOtherGroupsPass) {
  for (const bool by_group : {false, true}) {
    facts_.orders_by_group = by_group;
    for (const std::string& stalled :
         {std::string("incr slow\n"), std::string("get slow\n"), Hit("1 slow"),
          Hit("1 slow") + Hit("2 slow a{slow}"),
          std::string("multi\nincr slow\nexec\n"),
          Hit("1 slow") + "multi\nincr slow\nexpire slow 9\nexec\n"}) {
      EXPECT_EQ(Passes("b", stalled), by_group) << stalled;
      EXPECT_FALSE(Passes("b{slow}", stalled)) << stalled;
    }
  }
}

TEST_F(LinesTest, NothingPassesACommandThatMayUseSeveralGroups) {
  facts_.orders_by_group = true;
  for (const char* barrier :
       {"mget a c", "eval return 0", "eval return 2 a c",
        "eval \"redis.call('keys', '*')\" 1 a",
        "eval \"redis.call('keys', '*')\" 1 slow",
        "multi\nincr a\nincr c\nexec", "multi\nselect 0\nincr a\nexec",
        "multi\nping\nexec"}) {
    EXPECT_FALSE(Passes("b", Hit("1 slow") + barrier + "\n")) << barrier;
  }
  EXPECT_FALSE(
      Passes("b", "watch a\n" + Hit("1 slow") + "multi\nincr a\nexec\n"));
}

TEST_F(LinesTest, PlainWriteAcrossGroupsHoldsUpOnlyItsGroups) {
  for (const bool by_group : {false, true}) {
    facts_.orders_by_group = by_group;
    for (const char* stalled :
         {"mset slow 1 slow2 1\n", "del slow slow2\n", "unlink slow slow2\n"}) {
      EXPECT_EQ(Passes("b", stalled), by_group) << stalled;
      EXPECT_FALSE(Passes("b{slow}", stalled)) << stalled;
      EXPECT_FALSE(Passes("b{slow2}", stalled)) << stalled;
    }
  }
}

TEST_F(LinesTest, PlainWriteAcrossGroupsWaitsOnlyForItsGroups) {
  facts_.orders_by_group = true;
  // "b" follows the second command, with which it shares a group.
  for (const std::string first : {"incr slow\n", "mset slow 1 slow2 1\n"}) {
    EXPECT_TRUE(Passes("b", first + "mset a{b} 1 c 1\n")) << first;
    EXPECT_FALSE(Passes("b", first + "mset a{b} 1 c{slow} 1\n")) << first;
    EXPECT_FALSE(store_.values.contains("a{b}")) << first;
  }
  EXPECT_FALSE(Passes("b", "mget slow c\nmset a{b} 1 d 1\n"));
  EXPECT_FALSE(store_.values.contains("d"));
  facts_.bulk_multi = 2;
  EXPECT_FALSE(Passes("b", "multi\nincr slow\nmset a 1 c 1\nincr d\nexec\n"));
  EXPECT_FALSE(store_.values.contains("a"));
}

TEST_F(LinesTest, WritesAcrossGroupsHaveALimitInFlight) {
  const auto in_flight = [this](const std::string& pipeline) {
    shards_.stalled_writes = 0;
    const Session& client = Arrive(pipeline);
    const int writes = shards_.stalled_writes;
    Pass(10'000);
    EXPECT_TRUE(client.is_done());
    return static_cast<size_t>(writes);
  };
  const std::string msets = Repeat("mset slow#a 1 slow#b 1\n", 500);
  EXPECT_EQ(in_flight(msets), 2u);
  facts_.orders_by_group = true;
  EXPECT_EQ(in_flight(msets), kMaxKeysInFlight);
  for (const int keys : {256, 257}) {
    const std::string del = "del" + Repeat(" slow#", keys) + "\n";
    EXPECT_EQ(in_flight(del + msets), kMaxKeysInFlight);
    EXPECT_EQ(Passes("b", del), keys == 256);
  }
}

TEST_F(LinesTest, EvalshaFindsTheScriptOfAnEarlierEval) {
  for (const bool by_group : {false, true}) {
    facts_.orders_by_group = by_group;
    const std::string script = by_group ? "return(7)" : "return(8-1)";
    Send(Hit("1 a") + "get a\neval " + script + " 1 a\nevalsha " +
         Sha1Hex(script) + " 1 b\n");
    EXPECT_THAT(Receive(), EndsWith(":7\r\n:7\r\n"));
  }
}

TEST_F(LinesTest, ExecThatExceedsABatchKeepsItsPlace) {
  facts_.orders_by_group = true;
  for (const char* key : {"{t}a", "{t}b"})
    Do({"set", key, std::string(3'000'000, 'v')});
  Send(
      "multi\nappend {t}a x\nappend {t}b xx\nexec\nstrlen {t}b\nselect 1\nincr "
      "c\nmulti\nincr c\n");
  EXPECT_THAT(Receive(), EndsWith("*2\r\n:3000001\r\n:3000002\r\n:3000002\r\n+"
                                  "OK\r\n:1\r\n+OK\r\n+QUEUED\r\n"));
  EXPECT_EQ(Say("exec"), "*1\r\n:2\r\n");
  EXPECT_EQ(facts_.cross_group_commands, 1u);
}

}  // namespace
}  // namespace whale::gateway::lines_test
