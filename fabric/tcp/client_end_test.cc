#include "fabric/client_end.h"

#include <poll.h>

#include <string>

#include "common/clock.h"
#include "common/prng.h"
#include "fabric/tcp/test_ends.h"
#include "fabric/tcp/traffic.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::client_end_test {
namespace {

class TcpClientEndTest : public testing::Test {
 protected:
  TcpClientEndTest() {
    for (int i = 0; i < 2; ++i) client_.ConnectTo(server_);
    end_.ExpectOnlyReplies();
    client_.Poll();
  }

  uint64_t looks() const {
    return dynamic_cast<TrafficCounter&>(*client_.fabric).traffic().looks;
  }
  void AwaitArrival() const {
    pollfd source{.fd = client_.fabric->descriptor(), .events = POLLIN};
    ASSERT_EQ(poll(&source, 1, 60'000), 1);
  }
  void PauseClient(int64_t pause_ns) {
    const int64_t end_ns = BootClock().NowNs() + pause_ns;
    while (BootClock().NowNs() < end_ns) server_.Poll();
  }

  TestEnd client_{TcpOptions()};
  TestEnd server_{TcpOptions{.listen_address = "127.0.0.1:0"}};
  ClientEnd& end_ = dynamic_cast<ClientEnd&>(*client_.fabric);
};

TEST_F(TcpClientEndTest, LooksDependOnTheTimeAndNotOnTheRequests) {
  const uint64_t before = looks();
  const int64_t begin_ns = BootClock().NowNs();
  for (size_t i = 0; i < 200; ++i) {
    if (i < 2) {
      client_.Send(i, "push");
      end_.ExpectNoReply(client_.connections[i]);
    }
    client_.Send(i % 2, "request");
    client_.Poll();
    server_.Send(i % 2, "reply");
    while (client_.messages.size() == i) client_.Poll();
  }
  EXPECT_LE(looks() - before, 1 + (BootClock().NowNs() - begin_ns) / 5'000'000);
}

TEST_F(TcpClientEndTest, ReplyIsReadByTheSecondPollOrAfterAPause) {
  for (size_t i = 0; i < 8; ++i) {
    client_.Send(0, "request");
    server_.Send(0, "reply");
    AwaitArrival();
    i % 2 == 0 ? client_.Poll() : PauseClient(1'000'000);
    client_.Poll();
    ASSERT_EQ(client_.messages.size(), i + 1);
  }
}

TEST_F(TcpClientEndTest, SilentPeerHidesNoReplyOfAnother) {
  client_.Send(0, "request");
  client_.Poll();
  client_.Send(1, "request");
  server_.Send(1, "reply");
  AwaitArrival();
  client_.Poll();
  EXPECT_EQ(client_.messages.size(), 1u);
}

TEST_F(TcpClientEndTest, BusyClientNoticesTheEndOfAnIdleConnection) {
  server_.fabric->Close(server_.connections[1]);
  AwaitArrival();
  const int64_t due_ns = BootClock().NowNs() + 10'000'000;
  for (bool is_due = false; !is_due;) {
    is_due = BootClock().NowNs() >= due_ns;
    client_.messages.clear();
    client_.Send(0, "request");
    server_.Send(0, "reply");
    while (client_.messages.empty()) client_.Poll();
  }
  EXPECT_EQ(client_.ended, 1);
}

TEST_F(TcpClientEndTest, PeerIsQuietSinceItsLastBytesUnlessTheyAreUnread) {
  constexpr int64_t kTickNs = 10'000'000;  // the longest that a kernel has
  const ConnectionId connection = client_.connections[0];
  while (client_.fabric->QuietNs(connection) < 5 * kTickNs) server_.Poll();
  const int64_t sent_ns = BootClock().NowNs();
  client_.Send(0, "request");
  server_.Send(0, "reply");
  while (client_.messages.empty()) client_.Poll();
  const int64_t quiet_ns = client_.fabric->QuietNs(connection);
  EXPECT_LE(quiet_ns, BootClock().NowNs() - sent_ns + 3 * kTickNs);

  client_.Send(0, "request");
  server_.Send(0, "reply");
  while (client_.fabric->QuietNs(connection) > 0) server_.Poll();
  PauseClient(2 * kTickNs);
  EXPECT_EQ(client_.fabric->QuietNs(connection), 0);
  client_.fabric->Close(connection);
  EXPECT_EQ(client_.fabric->QuietNs(connection), INT64_MAX);
}

TEST_F(TcpClientEndTest, WakeBringsALookAtOnce) {
  client_.Send(0, "request");
  client_.fabric->Wake();
  client_.Poll();
  EXPECT_EQ(client_.fabric->PrepareWait(), 0);
}

class TcpStringTest : public TcpClientEndTest {
 protected:
  static constexpr uint32_t kMaxBytes = 1 << 20;

  TcpStringTest() {
    for (char& byte : source_) byte = static_cast<char>(random_.Next());
    const Memory memory{reinterpret_cast<std::byte*>(source_.data()),
                        source_.size()};
    EXPECT_TRUE(server_.fabric->Register(memory, {}).ok());
  }
  // The server may still send from `source_`.
  ~TcpStringTest() override { server_.fabric->Close(server_.connections[0]); }

  void Write(uint32_t offset, uint32_t length_bytes) {
    const WorkRequest write{
        .signaled = true,
        .local = source_.data() + offset,
        .length_bytes = length_bytes,
        .remote_key = client_.fabric->MakeGrant(region_, 0, kMaxBytes).key,
        .remote_address = offset};
    ASSERT_EQ(server_.fabric->Post(server_.connections[0], {&write, 1}),
              PostResult::kOk);
  }
  void Turn() {
    server_.Poll();
    client_.Poll();
  }

  Prng random_{1};
  std::string source_ = std::string(kMaxBytes + 1, '\0');
  std::string target_;
  const RegionId region_ = end_.RegisterString(&target_, kMaxBytes);
};

TEST_F(TcpStringTest, HasExactlyWhatWasWrittenBeforeTheReply) {
  for (size_t i = 0; i < 40; ++i) {
    const auto bytes =
        static_cast<uint32_t>(kMaxBytes - random_.Below(kMaxBytes));
    const auto first = static_cast<uint32_t>(random_.Below(bytes));
    target_.clear();
    Write(0, first);
    Write(first, bytes - first);
    server_.Send(0, "reply");
    while (client_.messages.size() == i && client_.ended == 0) Turn();
    ASSERT_TRUE(target_ == source_.substr(0, bytes)) << i;
  }
}

TEST_F(TcpStringTest, DoesNotGrowBeyondItsLimit) {
  Write(1, kMaxBytes);
  while (client_.ended == 0) Turn();
  EXPECT_TRUE(target_.empty());
}

TEST_F(TcpStringTest, DeregisterEndsAWriteInTheMiddle) {
  Write(0, kMaxBytes);
  while (target_.empty()) Turn();
  Turn();
  client_.fabric->Deregister(region_);
  const std::string before = target_;
  while (client_.ended == 0) Turn();
  EXPECT_TRUE(target_ == before);
}

}  // namespace
}  // namespace whale::fabric::tcp::client_end_test
