// A tcp fabric in its caller's event loop.
#include <poll.h>
#include <sys/epoll.h>

#include <string>

#include "common/clock.h"
#include "common/file_descriptor.h"
#include "common/prng.h"
#include "fabric/tcp/test_ends.h"
#include "fabric/tcp/traffic.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::event_loop_test {
namespace {

constexpr int kPatienceMs = 60'000;

class TcpEventLoopTest : public testing::Test {
 protected:
  TcpEventLoopTest() {
    for (int i = 0; i < 3; ++i) client_.ConnectTo(server_);
    epoll_event event{.events = EPOLLIN | EPOLLET, .data = {}};
    epoll_ctl(loop_.get(), EPOLL_CTL_ADD, client_.fabric->descriptor(), &event);
  }

  uint64_t looks() const {
    return dynamic_cast<TrafficCounter&>(*client_.fabric).traffic().looks;
  }
  void Ask(size_t connection) {
    const size_t before = server_.messages.size();
    client_.Send(connection, "request");
    while (server_.messages.size() == before) server_.Poll();
  }
  // One iteration of an edge-triggered loop. False: it would hang.
  bool Turn() {
    epoll_event event;
    if (client_.fabric->PrepareWait() != 0 &&
        epoll_wait(loop_.get(), &event, 1, kPatienceMs) != 1) {
      return false;
    }
    client_.Poll();
    return true;
  }
  void Settle() {
    do {
      client_.Poll();
    } while (client_.fabric->PrepareWait() == 0);
  }

  TestEnd client_{TcpOptions()};
  TestEnd server_{TcpOptions{.listen_address = "127.0.0.1:0"}};
  const FileDescriptor loop_{epoll_create1(EPOLL_CLOEXEC)};
};

TEST_F(TcpEventLoopTest, LoneReplyNeedsNoLookAndLeavesNothingReadable) {
  Settle();
  const uint64_t before = looks();
  for (size_t i = 0; i < 100; ++i) {
    Ask(i % 3);
    server_.Send(i % 3, "reply");
    while (client_.messages.size() == i) ASSERT_TRUE(Turn());
    pollfd source{.fd = client_.fabric->descriptor(), .events = POLLIN};
    ASSERT_EQ(poll(&source, 1, 0), 0);
  }
  EXPECT_LT(looks() - before, 10u);
}

// A pause of this thread may bring a look, but not each time.
TEST_F(TcpEventLoopTest, FirstRequestAfterAnIdleTimeNeedsNoLook) {
  uint64_t needless = 0;
  for (size_t i = 0; i < 20; ++i) {
    const int64_t old_at_ns = BootClock().NowNs() + 2'000'000;
    while (BootClock().NowNs() < old_at_ns) server_.Poll();
    const uint64_t before = looks();
    client_.Send(0, "request");
    client_.fabric->SkipNextLook();
    client_.Poll();
    needless += looks() - before;
    server_.Send(0, "reply");
    while (client_.messages.size() == i) ASSERT_TRUE(Turn());
  }
  EXPECT_LT(needless, 20u);
}

TEST_F(TcpEventLoopTest, EdgeTriggeredLoopMissesNoReply) {
  Prng random(1);
  const std::string text(kMaxLongMessageBytes, 'r');
  size_t replies = 0;
  for (int round = 0; round < 300; ++round) {
    const size_t count = 1 + random.Below(3);
    const size_t first = random.Below(3);
    const size_t step = random.Below(2);
    for (size_t i = 0; i < count; ++i) Ask((first + i * step) % 3);
    for (size_t i = 0; i < count; ++i, ++replies) {
      server_.Send((first + i * step) % 3,
                   text.substr(0, random.Below(text.size())));
    }
    while (client_.messages.size() < replies) {
      server_.Poll();
      ASSERT_TRUE(Turn());
    }
  }
}

TEST_F(TcpEventLoopTest, WakeBesideAReplyIsNotLost) {
  Ask(0);
  Settle();
  server_.Send(0, "reply");
  client_.fabric->Wake();
  ASSERT_TRUE(Turn());
  EXPECT_EQ(client_.fabric->PrepareWait(), 0);
}

TEST_F(TcpEventLoopTest, BlockedSenderHearsOfRoom) {
  const std::string text(kMaxLongMessageBytes, 'm');
  Ask(0);
  size_t sent = 1;
  for (; client_.HasRoom(0); ++sent) client_.Send(0, text);
  Settle();
  while (server_.messages.size() < sent) {
    server_.Poll();
    epoll_event event;
    if (client_.fabric->PrepareWait() == 0 ||
        epoll_wait(loop_.get(), &event, 1, 0) == 1) {
      client_.Poll();
    }
  }
  EXPECT_TRUE(client_.HasRoom(0));
}

}  // namespace
}  // namespace whale::fabric::tcp::event_loop_test
