// Peers that are out to do harm over TCP: bytes that are no frames, requests
// without a right, silence, and answers that nobody reads. Nothing may crash,
// and others must be served.
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "common/prng.h"
#include "common/socket_address.h"
#include "fabric/shm/test_support.h"
#include "fabric/tcp/greeting.h"
#include "fabric/tcp/tcp_fabric.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::hostile_test {
namespace {

using shm::Party;
using testing::HasSubstr;

std::unique_ptr<Fabric> Open(TcpOptions options = {}) {
  auto fabric = CreateTcpFabric(options);
  EXPECT_TRUE(fabric.ok()) << fabric.status();
  return *std::move(fabric);
}

std::unique_ptr<Fabric> OpenServer(TcpOptions options = {}) {
  options.listen_address = "127.0.0.1:0";
  return Open(options);
}

// A peer that speaks the protocol by hand, over a socket that does not block.
class RawPeer {
 public:
  explicit RawPeer(Party& server) : server_(server) {
    const auto address =
        ResolveAddress(*ParseHostPort(server.fabric().address()));
    socket_ = FileDescriptor(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    EXPECT_EQ(connect(socket_.get(), address->front().get(),
                      address->front().length_bytes),
              0);
  }

  // Returns how many bytes the socket took.
  size_t Send(std::string_view bytes) {
    const ssize_t sent = send(socket_.get(), bytes.data(), bytes.size(),
                              MSG_NOSIGNAL | MSG_DONTWAIT);
    return sent < 0 ? 0 : static_cast<size_t>(sent);
  }
  void SendFrame(const FrameHeader& header, std::string_view payload = {}) {
    std::string bytes(reinterpret_cast<const char*>(&header), sizeof(header));
    Send(bytes.append(payload));
  }
  void SayHello() { Send(EncodeGreeting(FrameKind::kHello, {}, "hello")); }
  // Says hello, and is accepted.
  ConnectionId Join() {
    SayHello();
    const ConnectionId id = server_.AcceptNext();
    EXPECT_EQ(Receive(sizeof(FrameHeader) + sizeof(Setup)).size(),
              sizeof(FrameHeader) + sizeof(Setup));
    return id;
  }

  // Returns the next `bytes`, or what came before the end. The server is polled
  // meanwhile.
  std::string Receive(size_t bytes) {
    std::string got;
    while (got.size() < bytes) {
      char buffer[4096];
      const ssize_t part =
          recv(socket_.get(), buffer,
               std::min(sizeof(buffer), bytes - got.size()), MSG_DONTWAIT);
      if (part == 0 || (part < 0 && errno != EAGAIN)) break;
      if (part > 0) got.append(buffer, static_cast<size_t>(part));
      server_.fabric().Wait(0);
      server_.Poll();
    }
    return got;
  }
  std::string ReceiveToTheEnd() { return Receive(1 << 30); }
  int socket() const { return socket_.get(); }

 private:
  Party& server_;
  FileDescriptor socket_;
};

void ExpectStillServing(Party& server) {
  Party client(Open());
  server.seen().clear();
  const ConnectionId near =
      client.fabric().Connect(server.fabric().address(), {});
  while (client.seen().empty()) {
    client.Poll();
    server.Poll();
    for (const Party::Seen& seen : server.seen()) {
      if (seen.event.kind == EventKind::kConnectRequest) {
        server.fabric().Accept(seen.event.connection, {});
      }
    }
  }
  ASSERT_EQ(client.seen()[0].event.kind, EventKind::kConnected)
      << client.seen()[0].data;
  EXPECT_TRUE(client.Send(near, "fine"));
  EXPECT_EQ(server.Await(EventKind::kReceived).data, "fine");
}

TEST(TcpHostileTest, GarbageInsteadOfAHelloIsRefused) {
  Party server(OpenServer());
  Prng prng(7);
  for (int round = 0; round < 300; ++round) {
    RawPeer peer(server);
    std::string bytes(1 + prng.Below(2000), '\0');
    for (char& c : bytes) c = static_cast<char>(prng.Next());
    if (prng.Chance(0.7) && bytes.size() >= sizeof(FrameHeader)) {
      const FrameHeader header{
          .kind = static_cast<FrameKind>(prng.Below(16)),
          .length_bytes = static_cast<uint32_t>(prng.Below(1000))};
      std::memcpy(bytes.data(), &header, sizeof(header));
    }
    peer.Send(bytes);
    server.fabric().Wait(0);
    server.Poll();
  }
  EXPECT_TRUE(server.seen().empty());
  RawPeer browser(server);
  browser.Send("GET / HTTP/1.1\r\nHost: whale.example\r\n\r\n");
  EXPECT_THAT(browser.ReceiveToTheEnd(), HasSubstr("that is no hello"));
  ExpectStillServing(server);
}

// A connection that was accepted, and then sends frames of chance.
TEST(TcpHostileTest, GarbageBehindTheHelloEndsTheConnection) {
  Party server(OpenServer());
  Prng prng(11);
  for (int round = 0; round < 300; ++round) {
    SCOPED_TRACE(round);
    server.seen().clear();
    RawPeer peer(server);
    const ConnectionId id = peer.Join();
    for (int i = 0; i < 20; ++i) {
      const uint64_t length =
          prng.Chance(0.5) ? prng.Below(64) : prng.Below(uint64_t{1} << 32);
      peer.SendFrame(
          {.kind = static_cast<FrameKind>(prng.Below(16)),
           .flags = static_cast<uint8_t>(prng.Next()),
           .length_bytes = static_cast<uint32_t>(length),
           .number = static_cast<uint32_t>(prng.Below(4) - 1),
           .key = prng.Chance(0.8) ? server.grant().key : 1,
           .address = prng.Chance(0.5) ? prng.Below(Party::kMemoryBytes)
                                       : prng.Next()},
          std::string(prng.Below(64), 'x'));
    }
    // An unfinished frame waits for its end.
    shutdown(peer.socket(), SHUT_WR);
    const Party::Seen end = server.Await(EventKind::kDisconnected);
    EXPECT_EQ(end.event.connection, id);
  }
  ExpectStillServing(server);
}

TEST(TcpHostileTest, RequestsWithoutARightAreAnsweredWithARefusal) {
  Party server(OpenServer());
  const uint64_t key = server.grant().key;
  const FrameHeader cases[] = {
      {.kind = FrameKind::kWrite, .length_bytes = 8, .key = key + 2},
      {.kind = FrameKind::kRead,
       .length_bytes = 9,
       .key = key,
       .address = Party::kMemoryBytes - 8},
      {.kind = FrameKind::kRead,
       .length_bytes = UINT32_MAX,
       .key = key,
       .address = UINT64_MAX - 4096},
      {.kind = FrameKind::kFlush,
       .length_bytes = 8,
       .key = key,
       .address = Party::kMemoryBytes},
  };
  for (const FrameHeader& header : cases) {
    SCOPED_TRACE(static_cast<int>(header.kind));
    RawPeer peer(server);
    peer.Join();
    peer.SendFrame(header, std::string(16, 'x'));
    const std::string answer = peer.ReceiveToTheEnd();
    ASSERT_EQ(answer.size(), sizeof(FrameHeader));
    FrameHeader refusal;
    std::memcpy(&refusal, answer.data(), sizeof(refusal));
    EXPECT_EQ(refusal.kind, FrameKind::kRefused);
    EXPECT_EQ(refusal.number, 1u);
  }
  EXPECT_EQ(server.data()[0], std::byte{0});
  ExpectStillServing(server);
}

TEST(TcpHostileTest, AnswersThatNobodyAskedForEndTheConnection) {
  Party server(OpenServer());
  const FrameHeader cases[] = {
      {.kind = FrameKind::kDone, .number = 1},
      {.kind = FrameKind::kData, .length_bytes = 8, .number = 1},
      {.kind = FrameKind::kRefused, .number = 7}};
  for (const FrameHeader& header : cases) {
    SCOPED_TRACE(static_cast<int>(header.kind));
    server.seen().clear();
    RawPeer peer(server);
    peer.Join();
    peer.SendFrame(header, std::string(8, 'x'));
    server.Await(EventKind::kDisconnected);
  }
  ExpectStillServing(server);
}

// Says that a READ is done without its bytes, or with too many.
TEST(TcpHostileTest, AReadWithoutItsBytesDoesNotComplete) {
  Party server(OpenServer());
  const FrameHeader cases[] = {
      {.kind = FrameKind::kDone, .number = 1},
      {.kind = FrameKind::kData, .length_bytes = 65, .number = 1}};
  for (const FrameHeader& header : cases) {
    server.seen().clear();
    RawPeer peer(server);
    const ConnectionId id = peer.Join();
    WorkRequest read = server.Write({.key = 99}, 0, 64, 1);
    read.opcode = Opcode::kRead;
    ASSERT_EQ(server.fabric().Post(id, std::span(&read, 1)), PostResult::kOk);
    peer.SendFrame(header, std::string(header.length_bytes, 'x'));
    EXPECT_EQ(server.Await(EventKind::kCompleted).event.outcome,
              Outcome::kRemoteError);
  }
  EXPECT_EQ(server.data()[64], std::byte{0}) << "written beyond the READ";
}

// Asks for data without end, and never takes any.
TEST(TcpHostileTest, APeerThatNeverReadsIsDisconnected) {
  Party server(OpenServer());
  RawPeer peer(server);
  peer.Join();
  const FrameHeader read{.kind = FrameKind::kRead,
                         .length_bytes = Party::kMemoryBytes,
                         .key = server.grant().key};
  for (int i = 0; i < 1'000'000; ++i) {
    peer.SendFrame(read);
    server.fabric().Wait(0);
    server.Poll();
    if (server.seen().back().event.kind == EventKind::kDisconnected) break;
  }
  EXPECT_EQ(server.seen().back().event.kind, EventKind::kDisconnected);
  ExpectStillServing(server);
}

TEST(TcpHostileTest, MessagesToAPeerThatNeverReadsAreRefusedInTime) {
  Party server(OpenServer());
  RawPeer peer(server);
  const ConnectionId id = peer.Join();
  constexpr size_t kTooMany = 1'000'000;
  size_t sent = 0;
  while (sent < kTooMany && server.Send(id, std::string(1000, 'x'))) ++sent;
  EXPECT_GT(sent, 0u);
  EXPECT_LT(sent, kTooMany);
  ExpectStillServing(server);
}

TEST(TcpHostileTest, APeerThatSaysNoHelloLosesItsPlace) {
  Party server(OpenServer({.max_connections = 1, .handshake_us = 1000}));
  RawPeer silent(server);
  EXPECT_THAT(silent.ReceiveToTheEnd(), HasSubstr("no hello came"));
  RawPeer slow(server);
  slow.Send("w");
  EXPECT_THAT(slow.ReceiveToTheEnd(), HasSubstr("no hello came"));
  EXPECT_TRUE(server.seen().empty());
  ExpectStillServing(server);
}

TEST(TcpHostileTest, SilentPeersKeepNobodyOut) {
  Party server(OpenServer({.max_connections = 1}));
  std::vector<std::unique_ptr<RawPeer>> silent;
  for (int i = 0; i < 300; ++i) {
    silent.push_back(std::make_unique<RawPeer>(server));
    server.Poll();
  }
  ExpectStillServing(server);
}

TEST(TcpHostileTest, AListenerThatDoesNotAnswerIsGivenUp) {
  const auto listener = ListenOn({"127.0.0.1", 0});
  ASSERT_TRUE(listener.ok()) << listener.status();
  Party client(Open({.handshake_us = 1000}));
  client.fabric().Connect(LocalAddressOf(listener->get()).Numeric().Text(), {});
  EXPECT_THAT(client.Await(EventKind::kConnectFailed).data,
              HasSubstr("has not answered"));
}

TEST(TcpHostileTest, WithoutDescriptorsPeersAreToldWhy) {
  Party server(OpenServer());
  Party client(Open());
  auto peer = std::make_unique<RawPeer>(server);
  {
    const shm::NoDescriptors none;
    EXPECT_THAT(peer->ReceiveToTheEnd(),
                HasSubstr("no file descriptor is free"));
  }
  ExpectStillServing(server);
}

TEST(TcpHostileTest, TooManyConnectionsAreToldSo) {
  Party server(OpenServer({.max_connections = 2}));
  std::vector<std::unique_ptr<RawPeer>> peers;
  for (int i = 0; i < 2; ++i) {
    peers.push_back(std::make_unique<RawPeer>(server));
    peers.back()->Join();
  }
  RawPeer third(server);
  third.SayHello();
  const size_t first = server.seen().size();
  server.fabric().Accept(
      server.Await(EventKind::kConnectRequest, first).event.connection, {});
  EXPECT_THAT(third.ReceiveToTheEnd(), HasSubstr("all 2 connections"));
}

}  // namespace
}  // namespace whale::fabric::tcp::hostile_test
