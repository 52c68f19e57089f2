#include "control/rpc/setup_exchange.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <vector>

#include "absl/strings/str_cat.h"
#include "common/file_descriptor.h"
#include "control/rpc/channel.h"
#include "control/rpc/test_tls_files.h"
#include "gtest/gtest.h"
#include "proto/setup.grpc.pb.h"

namespace whale::control::setup_exchange_test {
namespace {

using fabric::Exchange;
using Kind = Exchange::Kind;

// An exchange whose events are waited for.
class Side {
 public:
  explicit Side(const std::string& listen, const TlsFiles& tls = {}) {
    auto made =
        MakeSetupExchange({.listen_address = listen, .security = {.tls = tls}});
    EXPECT_TRUE(made.ok()) << made.status();
    exchange = *std::move(made);
    exchange->SetWake([this] {
      const std::lock_guard lock(mutex_);
      woken_ = true;
      changed_.notify_all();
    });
  }
  // Waits, at most for long, for the next event.
  Exchange::Event Next() {
    Exchange::Event event;
    while (!exchange->Take(&event)) {
      std::unique_lock lock(mutex_);
      if (!changed_.wait_for(lock, std::chrono::seconds(60),
                             [this] { return woken_; })) {
        ADD_FAILURE() << "nothing came";
        return event;
      }
      woken_ = false;
    }
    return event;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool woken_ = false;

 public:
  std::unique_ptr<Exchange> exchange;  // last: it wakes until it is gone
};

TEST(SetupExchange, CarriesMessagesBothWaysInOrder) {
  Side server("127.0.0.1:0"), client("");
  EXPECT_TRUE(client.exchange->address().empty());
  const uint64_t call = client.exchange->Call(server.exchange->address());
  for (const char* text : {"one", "two"}) client.exchange->Send(call, text);
  const Exchange::Event called = server.Next();
  EXPECT_EQ(called.kind, Kind::kCalled);
  EXPECT_FALSE(called.text.empty());
  EXPECT_EQ(server.Next().text, "one");
  EXPECT_EQ(server.Next().text, "two");
  server.exchange->Send(called.call, std::string("\0three", 6));
  const Exchange::Event answer = client.Next();
  EXPECT_EQ(answer.kind, Kind::kMessage);
  EXPECT_EQ(answer.call, call);
  EXPECT_EQ(answer.text, std::string("\0three", 6));
}

TEST(SetupExchange, CallerUsesRenewedCertificatesWithARestartedServer) {
  const TestTlsFiles files;
  files.Renew();
  Side client("", files.paths());
  std::string address = "127.0.0.1:0";
  for (int life = 0; life < 2; ++life) {
    {
      Side server(address, files.paths());
      address = server.exchange->address();
      client.exchange->Send(client.exchange->Call(address), "hello");
      EXPECT_EQ(server.Next().kind, Kind::kCalled);
      EXPECT_EQ(server.Next().text, "hello");
    }
    EXPECT_EQ(client.Next().kind, Kind::kEnded);
    files.Renew();
  }
}

TEST(SetupExchange, ReportedIpIsCalledAndTheNameIsChecked) {
  const TestTlsFiles files;
  files.Write(fabric::tcp::MakeTestTls({.names = "DNS:right.invalid"}));
  Side server("127.0.0.1:0", files.paths()), client("", files.paths());
  const std::string address = server.exchange->address();
  const std::string rest = address.substr(address.rfind(':')) + "@127.0.0.1";
  client.exchange->Call("wrong.invalid" + rest);
  EXPECT_EQ(client.Next().kind, Kind::kEnded);
  client.exchange->Send(client.exchange->Call("right.invalid" + rest), "hello");
  EXPECT_EQ(server.Next().kind, Kind::kCalled);
  EXPECT_EQ(server.Next().text, "hello");
}

TEST(SetupExchange, TheEndOfEitherSideIsSeenByTheOther) {
  Side server("127.0.0.1:0"), client("");
  for (const bool by_server : {true, false}) {
    const uint64_t call = client.exchange->Call(server.exchange->address());
    client.exchange->Send(call, "hello");
    const Exchange::Event called = server.Next();
    EXPECT_EQ(server.Next().text, "hello");
    if (by_server) {
      // Messages sent before the end arrive before it.
      server.exchange->Send(called.call, "no");
      server.exchange->End(called.call);
      EXPECT_EQ(client.Next().text, "no");
      const Exchange::Event ended = client.Next();
      EXPECT_EQ(ended.kind, Kind::kEnded);
      EXPECT_EQ(ended.call, call);
    } else {
      client.exchange->End(call);
      const Exchange::Event ended = server.Next();
      EXPECT_EQ(ended.kind, Kind::kEnded);
      EXPECT_EQ(ended.call, called.call);
    }
  }
}

TEST(SetupExchange, ADyingProcessEndsItsCalls) {
  auto server = std::make_unique<Side>("127.0.0.1:0");
  Side client("");
  const uint64_t call = client.exchange->Call(server->exchange->address());
  client.exchange->Send(call, "hello");
  EXPECT_EQ(server->Next().kind, Kind::kCalled);
  server.reset();
  const Exchange::Event ended = client.Next();
  EXPECT_EQ(ended.kind, Kind::kEnded);
  EXPECT_EQ(ended.call, call);
}

TEST(SetupExchange, CallingNobodyEnds) {
  Side client("");
  const uint64_t call = client.exchange->Call("127.0.0.1:1");
  const Exchange::Event ended = client.Next();
  EXPECT_EQ(ended.kind, Kind::kEnded);
  EXPECT_EQ(ended.call, call);
  EXPECT_FALSE(ended.text.empty());
}

// A stranger that floods the stream is cut off.
TEST(SetupExchange, AFloodIsEnded) {
  Side server("127.0.0.1:0");
  const auto stub = proto::FabricSetup::NewStub(
      OpenChannel(server.exchange->address(),
                  grpc::InsecureChannelCredentials(), kConnectMs));
  grpc::ClientContext context;
  const auto stream = stub->Open(&context);
  proto::SetupFrame frame;
  frame.set_body("x");
  while (stream->Write(frame)) {
  }
  EXPECT_TRUE(stream->Finish().ok());
  int messages = 0;
  EXPECT_EQ(server.Next().kind, Kind::kCalled);
  while (server.Next().kind == Kind::kMessage) ++messages;
  EXPECT_LE(messages, 8);
}

// Connections that say nothing must not use up the descriptors of the server.
TEST(SetupExchange, SilentConnectionIsClosed) {
  Side server("127.0.0.1:0");
  const std::string address = server.exchange->address();
  sockaddr_in to{};
  to.sin_family = AF_INET;
  to.sin_port = htons(
      static_cast<uint16_t>(std::stoi(address.substr(address.rfind(':') + 1))));
  to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const FileDescriptor silent(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval patience{.tv_sec = 60, .tv_usec = 0};
  setsockopt(silent.get(), SOL_SOCKET, SO_RCVTIMEO, &patience,
             sizeof(patience));
  ASSERT_EQ(connect(silent.get(), reinterpret_cast<sockaddr*>(&to), sizeof(to)),
            0);
  char bytes[1024];
  ssize_t got = 0;
  while ((got = recv(silent.get(), bytes, sizeof(bytes), 0)) > 0) {
  }
  EXPECT_TRUE(got == 0 || errno == ECONNRESET) << "it is still open";
}

TEST(SetupExchange, APortInUseIsAnError) {
  Side server("127.0.0.1:0");
  const auto second =
      MakeSetupExchange({.listen_address = server.exchange->address()});
  EXPECT_EQ(second.status().code(), absl::StatusCode::kUnavailable);
}

}  // namespace
}  // namespace whale::control::setup_exchange_test
