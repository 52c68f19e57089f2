// What commands fetch stays within the gateway's memory.
#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "gateway/testing/worker_fixture.h"

namespace whale::gateway::fetch_budget_test {
namespace {

using ::testing::HasSubstr;

class FetchBudgetTest : public WorkerTest {
 protected:
  static constexpr int kClients = 16;

  FetchBudgetTest() {
    for (int i = 0; i < kClients; ++i) {
      Do({"hset", absl::StrCat("h", i), "long", value_});
      Do({"mset", absl::StrCat("a", i), value_, absl::StrCat("b", i), value_});
    }
  }
  // Each client sends it with its own number for "#".
  static std::string Numbered(const char* request, int client) {
    return absl::StrReplaceAll(request, {{"#", absl::StrCat(client)}}) + "\r\n";
  }
  // An older command that has all memory.
  void Occupy() { ASSERT_TRUE(older_.Reserve(budget_, kBufferBytes)); }

  const std::string value_ = std::string(100'000, 'v');
  FetchBudget::Share older_;
};

constexpr const char* kFetchingCommands[] = {
    "hincrbyfloat h# f 1",
    "setrange a# 1 x",
    "setrange new# 100000 x",
    "getset a# x",
    "mget a# b#",
    "rename a# c#",
    "copy a# c#",
    "multi\r\nhincrby h# n 1\r\nhget h# long\r\nexec",
    "eval \"return redis.call('append', KEYS[1], 'x')\" 1 a#"};

TEST_F(FetchBudgetTest, ManyClientsWaitAndGetTheRepliesOfAnIdleGateway) {
  const auto before = store_.values;
  for (const uint32_t shards : {1u, 3u}) {
    store_.groups = {.shards = shards};
    for (const char* request : kFetchingCommands) {
      SCOPED_TRACE(request);
      Send(Numbered(request, 0));
      const std::string expected = Receive();
      store_.values = before;
      for (int i = 0; i < kClients; ++i) Arrive(Numbered(request, i));
      Serve();
      for (const auto& client : clients_)
        EXPECT_TRUE(client->output() == expected);
      EXPECT_LE(peak_bytes_, kBufferBytes);
      EXPECT_EQ(budget_.used_bytes(), 0u);
      store_.values = before;
      clients_.clear();
    }
  }
  EXPECT_TRUE(has_waited_);
}

TEST_F(FetchBudgetTest, FewLargeWritesAreInFlight) {
  shards_.stalled_prefix = "";
  shards_.serves_reads = true;
  for (int i = 0; i < kClients; ++i) Arrive(Numbered("hincrbyfloat h# f 1", i));
  Serve();
  EXPECT_GT(shards_.stalled_writes, 1);
  EXPECT_LT(shards_.stalled_writes, kClients / 2);
}

TEST_F(FetchBudgetTest, WaitEndsAtTheDeadlineAndWritesNothing) {
  for (int i = 0; i < 40; ++i)
    Say(absl::StrCat("set ", std::string(2000, 'k'), i, " v"));
  std::vector<const char*> requests = {
      "get a#", "hgetall h#", "keys *",
      "eval \"return redis.call('dbsize')\" 0"};
  for (const char* request : kFetchingCommands) requests.push_back(request);
  Occupy();
  const uint64_t version = store_.last_version;
  for (const char* request : requests) {
    SCOPED_TRACE(request);
    Session& client = Arrive(Numbered(request, 0));
    Pass(4200);
    EXPECT_FALSE(client.is_done());
    Pass(300);
    EXPECT_THAT(
        client.output().substr(0, 200),
        HasSubstr(
            "-TRYAGAIN nothing was written: the command waited for memory"));
  }
  Session& listing = Arrive(Numbered(requests[3], 0));
  Session& keys = Arrive("keys *\r\n");
  Serve();
  older_.Release();
  Serve();
  EXPECT_EQ(listing.output(), Say("dbsize"));
  EXPECT_TRUE(keys.output() == Say("keys *"));
  EXPECT_EQ(store_.last_version, version);
}

TEST_F(FetchBudgetTest, SmallCommandsPassThoseThatWait) {
  Occupy();
  Session& large =
      Arrive("hincrbyfloat h0 f 1\r\nhset h0 f w\r\nhget h0 f\r\n");
  Serve();
  Session& small = Arrive("hincrbyfloat small f 1\r\nset k v\r\nmget k k\r\n");
  Serve();
  EXPECT_EQ(CodesOf(small), "$1 1 +OK *2 $1 v $1 v");
  EXPECT_EQ(CodesOf(large), "");
  older_.Release();
  Serve();
  EXPECT_EQ(CodesOf(large), "$1 1 :0 $1 w");
}

TEST_F(FetchBudgetTest, SmallCommandsOnAStalledShardHoldUpNobody) {
  shards_.stalled_prefix = "stalled";
  Do({"mset", "short", std::string(1000, 'v'), "huge",
      std::string(kBufferBytes, 'v')});
  for (int i = 0; i < 100; ++i) Arrive("mget short stalled\r\n");
  Serve();
  ASSERT_GT(budget_.used_bytes(), kBufferBytes / 8);
  Session& client = Arrive(
      "hincrbyfloat h0 f 1\r\nsetbit huge 0 1\r\nhincrbyfloat small f 1\r\n");
  Serve();
  EXPECT_EQ(CodesOf(client), "$1 1 :0 $1 1");
}

TEST_F(FetchBudgetTest, OldestProceedsWithoutAnySpace) {
  budget_.SetBuffered(kBufferBytes, /*is_draining=*/false);
  for (int i = 0; i < kClients; ++i) Arrive(Numbered("hincrbyfloat h# f 1", i));
  Serve();
  for (const auto& client : clients_) EXPECT_EQ(CodesOf(*client), "$1 1");
  EXPECT_LT(peak_bytes_, 4 * value_.size());
}

TEST_F(FetchBudgetTest, OldestLetsReadingClientsCatchUpForAWhile) {
  budget_.SetBuffered(kBufferBytes, /*is_draining=*/true);
  Session& client = Arrive("get a0\r\n");
  Pass(2500);
  EXPECT_FALSE(client.is_done());
  Pass(100);
  EXPECT_GT(client.output().size(), value_.size());
}

TEST_F(FetchBudgetTest, ClientThatLeavesFreesItsPlace) {
  Occupy();
  Session& client = Arrive("mget a0 b0\r\nget a1\r\n");
  Serve();
  client.Abandon();
  older_.Release();
  Serve();
  EXPECT_TRUE(client.is_idle());
  EXPECT_EQ(budget_.used_bytes(), 0u);
}

}  // namespace
}  // namespace whale::gateway::fetch_budget_test
