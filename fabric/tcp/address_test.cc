// Where a tcp fabric listens, what it tells its peers, and how it finds them.
#include "common/address.h"

#include <memory>
#include <string>
#include <utility>

#include "common/dial_target.h"
#include "fabric/shm/test_support.h"
#include "fabric/tcp/listening.h"
#include "fabric/tcp/tcp_fabric.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::address_test {
namespace {

using shm::Party;
using testing::HasSubstr;
using testing::MatchesRegex;

std::unique_ptr<Fabric> Open(TcpOptions options) {
  auto fabric = CreateTcpFabric(options);
  EXPECT_TRUE(fabric.ok()) << fabric.status();
  return *std::move(fabric);
}

std::string ConnectTo(const std::string& address, Party* server) {
  Party client(Open({}));
  client.fabric().Connect(address, {});
  while (client.seen().empty()) {
    client.fabric().Wait(0);
    client.Poll();
    if (server == nullptr) continue;
    server->Poll();
    for (const Party::Seen& seen : server->seen()) {
      server->fabric().Accept(seen.event.connection, {});
    }
  }
  return client.seen()[0].event.kind == EventKind::kConnected
             ? "connected"
             : client.seen()[0].data;
}

TEST(TcpAddress, PeerIsFoundByName) {
  Party server(Open({.listen_address = "localhost:0"}));
  EXPECT_THAT(server.fabric().address(), MatchesRegex("localhost:[1-9][0-9]*"));
  EXPECT_EQ(ConnectTo(server.fabric().address(), &server), "connected");
}

TEST(TcpAddress, NameThatDoesNotExistFailsTheConnection) {
  EXPECT_THAT(ConnectTo("no-such-host.invalid:7411", nullptr),
              HasSubstr("cannot resolve no-such-host.invalid"));
}

TEST(TcpAddress, AddressWithoutAPortFailsTheConnection) {
  EXPECT_THAT(ConnectTo("127.0.0.1", nullptr), HasSubstr("port is missing"));
}

TEST(TcpAddress, PeersAreToldTheAdvertisedHostWithTheRealPort) {
  Party server(Open({.listen_address = "[::1]:0",
                     .advertised_address = "server-1.example:0"}));
  const auto told = ParseHostPort(server.fabric().address());
  ASSERT_TRUE(told.ok()) << told.status();
  EXPECT_EQ(told->host, "server-1.example");
  EXPECT_EQ(ConnectTo(HostPort{"::1", told->port}.Text(), &server),
            "connected");
}

TEST(TcpAddress, AdvertisedPortIsKept) {
  EXPECT_EQ(Open({.listen_address = "127.0.0.1:0",
                  .advertised_address = "gateway.example:9000"})
                ->address(),
            "gateway.example:9000");
}

TEST(TcpAddress, PortInUseIsNamed) {
  const auto first = Open({.listen_address = "127.0.0.1:0"});
  const absl::Status second =
      CreateTcpFabric({.listen_address = first->address()}).status();
  EXPECT_EQ(second.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(second.message()), HasSubstr("is in use"));
}

TEST(TcpAddress, ReportedIpNeedsNoNameServer) {
  Party server(Open(
      {.listen_address = "[::1]:0", .advertised_address = "server.invalid:0"}));
  const DialTarget target{.ip = "::1"};
  EXPECT_EQ(ConnectTo(target.For(server.fabric().address()), &server),
            "connected");
}

TEST(TcpAddress, ListenersMoveAndKeepTheirPort) {
  Party server(Open({.listen_address = "127.0.0.1:0"}));
  auto& listening = dynamic_cast<Listening&>(server.fabric());
  const uint16_t port = ParseHostPort(server.fabric().address())->port;
  const auto connect = [&](const std::string& ip) {
    server.seen().clear();
    return ConnectTo(HostPort{ip, port}.Text(), &server);
  };
  EXPECT_FALSE(listening.ListenAt({"127.0.0.2", "192.0.2.1"}).ok());
  EXPECT_EQ(connect("127.0.0.1"), "connected");
  ASSERT_TRUE(listening.ListenAt({"127.0.0.2", "127.0.0.3"}).ok());
  listening.Advertise("127.0.0.2");
  EXPECT_EQ(server.fabric().address(), (HostPort{"127.0.0.2", port}.Text()));
  EXPECT_EQ(connect("127.0.0.2"), "connected");
  EXPECT_EQ(connect("127.0.0.3"), "connected");
}

TEST(TcpAddress, NameIsTriedUnlessTheIpLedToTheRightServer) {
  DialTarget target{.ip = "10.0.0.7"};
  target.OnFailed(false, "tcp: a:1 refused: try again");
  EXPECT_EQ(target.For("a:1"), "a:1@10.0.0.7");
  for (int connection = 0; connection < 2; ++connection) {
    target.OnFailed(false, "tcp: a:1 refused: meant for another server");
    EXPECT_EQ(target.For("a:1"), "a:1");
  }
  target.OnFailed(true, "tcp: connect to a:1: Connection refused");
  EXPECT_EQ(target.For("a:1"), "a:1@10.0.0.7");
}

}  // namespace
}  // namespace whale::fabric::tcp::address_test
