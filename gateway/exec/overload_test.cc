// Commands and logins that wait for those of other clients.
#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "gateway/exec/deadlines.h"
#include "gateway/server/logins.h"
#include "gateway/testing/session_fixture.h"

namespace whale::gateway::overload_test {
namespace {

using ::testing::StartsWith;

constexpr int64_t kSecond = 1'000'000'000;
constexpr char kOrder[] =
    "eval \"redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])\" 2 "
    "hot own\r\n";

class DeadlineTest : public SessionTest {
 protected:
  DeadlineTest() { store_.groups = {.shards = 1}; }

  void At(int64_t seconds) {
    stats().set_now_ns(seconds * kSecond);
    FailOverdueCalls(database_.executor(), stats().now_ns());
  }
};

TEST_F(DeadlineTest, OverdueCommandsOfEachKindNeverRun) {
  Send("incr hot\r\n");
  std::vector<std::unique_ptr<Session>> others;
  for (const char* request :
       {kOrder, "incr hot\r\n", "set hot 9\r\n", "setrange hot 0 9\r\n",
        "eval \"return redis.call('incr', 'hot')\" 0\r\n",
        "multi\r\nincr hot\r\nset own 1\r\nexec\r\n"}) {
    others.push_back(Other(request, &database_));
    others.back()->output().clear();
  }
  At(4);
  for (const auto& other : others) EXPECT_EQ(other->output(), "");
  At(5);
  for (const auto& other : others) {
    EXPECT_THAT(other->output(), StartsWith("-TRYAGAIN nothing was written"));
  }
  EXPECT_EQ(Receive(), ":1\r\n");
  EXPECT_EQ(Say("mget hot own"), "*2\r\n$1\r\n1\r\n$-1\r\n");
  EXPECT_TRUE(database_.executor().queues().empty());
}

TEST_F(DeadlineTest, OverdueCommandFreesItsOtherKeys) {
  const auto stuck = Other("incr hot\r\n", &database_);
  const auto overdue = Other(kOrder, &database_);
  At(3);
  Send("incr own\r\n");
  At(5);
  store_.RunOne();
  EXPECT_EQ(session_->output(), ":1\r\n");
}

TEST_F(DeadlineTest, ClosingNeitherCancelsNorExtends) {
  Send("incr hot\r\n");
  const auto early = Other("incrby hot 10\r\n", &database_);
  At(3);
  const auto late = Other("incrby hot 100\r\n", &database_);
  early->Abandon();
  late->Abandon();
  At(5);
  EXPECT_TRUE(early->is_idle());
  Receive();
  EXPECT_EQ(Say("get hot"), "$3\r\n101\r\n");
}

TEST_F(DeadlineTest, OwnPipelineDoesNotCount) {
  facts_.merges_writes = false;
  Send(std::string("incr hot\r\nincr hot\r\nincr hot\r\n") + kOrder);
  for (int64_t seconds = 4; store_.RunFirst(); seconds += 4) At(seconds);
  EXPECT_EQ(Receive(), ":1\r\n:2\r\n:3\r\n:1\r\n");
}

TEST_F(DeadlineTest, CommandThatHasWrittenAPartIsCompleted) {
  store_.groups = {.shards = 3};
  Say("sadd from member");
  const auto stuck = Other("sadd to other\r\n", &database_);
  Send("smove from to member\r\n");
  while (store_.values.contains("from")) ASSERT_TRUE(store_.RunOne());
  At(60);
  EXPECT_EQ(Receive(), ":1\r\n");
}

// Clients on one key, in ticks of 10 ms. The key serves one of them per tick.
class StormTest : public DeadlineTest {
 protected:
  struct Client {
    std::unique_ptr<Session> session;
    int sent_at = 0;
  };
  StormTest() { facts_.merges_writes = false; }
  void TearDown() override {
    while (store_.RunFirst()) {
    }
  }

  void Arrive(int count) {
    for (; count > 0; --count) {
      waiting_.push_back({Other("incr hot\r\n", &database_), tick_});
    }
  }
  void Run(int ticks, int arrivals_per_tick, bool is_stalled = false) {
    in_time_ = refused_ = 0;
    for (const int end = tick_ + ticks; tick_ < end;) {
      stats().set_now_ns(++tick_ * kSecond / 100);
      Arrive(arrivals_per_tick);
      if (!is_stalled) store_.RunFirst();
      if (tick_ % 10 == 0) {
        FailOverdueCalls(database_.executor(), stats().now_ns());
      }
      std::erase_if(waiting_, [this](const Client& c) { return TakeReply(c); });
    }
  }
  bool TakeReply(const Client& client) {
    const std::string& reply = client.session->output();
    if (reply.starts_with("-TRYAGAIN nothing was written")) {
      ++refused_;
    } else if (!reply.empty()) {
      // So no refused command has run, and none has passed another.
      EXPECT_EQ(reply, ":" + std::to_string(++served_) + "\r\n");
      EXPECT_EQ(&client, &waiting_.front());
      if (tick_ - client.sent_at <= 50) ++in_time_;
    }
    return !reply.empty();
  }

  std::vector<Client> waiting_;
  int tick_ = 0;
  int served_ = 0;
  int in_time_ = 0;  // of the last Run: served within 0.5 s
  int refused_ = 0;
};

TEST_F(StormTest, OverloadedKeyServesInTimeAndRecovers) {
  Run(200, 20);
  Run(100, 20);
  EXPECT_EQ(in_time_, 100);
  Run(200, 1);
  Arrive(300);
  Run(400, 0);
  EXPECT_EQ(refused_, 0);
  EXPECT_TRUE(waiting_.empty());
}

TEST_F(StormTest, BurstGetsTheWholeTimeout) {
  Arrive(1000);
  Run(420, 0);
  EXPECT_EQ(refused_, 0);
}

TEST_F(StormTest, QueueThatIsServedInTimeMayGrow) {
  Arrive(260);
  Run(200, 2);
  EXPECT_EQ(refused_, 0);
}

TEST_F(StormTest, StallIsNoOverload) {
  Run(400, 3, /*is_stalled=*/true);
  EXPECT_EQ(refused_, 0);
}

TEST(LoginsTest, EqualTokensShareAnAttemptAndARefusal) {
  Logins logins;
  int replies = 0;
  const auto done = [&replies](const auto&) { ++replies; };
  EXPECT_TRUE(logins.Join("a", 0, done));
  EXPECT_FALSE(logins.Join("a", 0, done));
  EXPECT_TRUE(logins.Join("b", 0, done));
  logins.Finish("a", 0, absl::UnauthenticatedError("unknown"));
  EXPECT_EQ(replies, 2);
  EXPECT_FALSE(logins.Join("a", kSecond - 1, done));
  EXPECT_EQ(replies, 3);
  EXPECT_TRUE(logins.Join("a", kSecond, done));
  logins.Finish("b", kSecond, absl::UnavailableError("no coordinator"));
  EXPECT_TRUE(logins.Join("b", kSecond, done));
}

TEST(LoginsTest, EachWaiterHasItsOwnDeadline) {
  Logins logins;
  std::vector<bool> results;
  const auto done = [&](const auto& account) {
    results.push_back(account.ok());
  };
  EXPECT_TRUE(logins.Join("a", 0, done));
  logins.FailOlderThan(kSecond);
  EXPECT_FALSE(logins.Join("a", 2 * kSecond, done));
  logins.FailOlderThan(kSecond);
  logins.Finish("a", 3 * kSecond, static_cast<Account*>(nullptr));
  EXPECT_THAT(results, testing::ElementsAre(false, true));
}

}  // namespace
}  // namespace whale::gateway::overload_test
