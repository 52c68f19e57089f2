// Which certificates open a connection, and what the refused are told.
#include "fabric/tcp/tls.h"

#include <sys/socket.h>

#include <array>
#include <functional>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/file_descriptor.h"
#include "common/socket_address.h"
#include "fabric/shm/test_support.h"
#include "fabric/tcp/tcp_fabric.h"
#include "fabric/tcp/test_certificates.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::tls_test {
namespace {

using shm::Party;
using testing::HasSubstr;
using testing::IsEmpty;

std::unique_ptr<Fabric> Open(TcpOptions options) {
  auto fabric = CreateTcpFabric(options);
  EXPECT_TRUE(fabric.ok()) << fabric.status();
  return *std::move(fabric);
}

// Returns why the client could not connect, or nothing.
std::string TryToConnect(const std::optional<TcpTls>& server_tls,
                         const std::optional<TcpTls>& client_tls) {
  Party server(Open({.listen_address = "127.0.0.1:0", .tls = server_tls}));
  Party client(Open({.tls = client_tls}));
  client.fabric().Connect(server.fabric().address(), {});
  while (client.seen().empty()) {
    client.Poll();
    server.Poll();
    for (const Party::Seen& seen : server.seen()) {
      server.fabric().Accept(seen.event.connection, {});
    }
  }
  return client.seen()[0].event.kind == EventKind::kConnected
             ? ""
             : client.seen()[0].data;
}

TEST(TcpTls, CertificateOfTheSameAuthorityIsAccepted) {
  const TcpTls tls = MakeTestTls();
  EXPECT_THAT(TryToConnect(tls, tls), IsEmpty());
}

// Returns certificates that are renewed at once.
TcpTls Renewed(TcpTls first, const TcpTls& second) {
  first.renewed = [texts = std::make_shared<const TcpTls>(second)] {
    return texts;
  };
  return first;
}

TEST(TcpTls, RenewedCertificatesAreUsedAtBothEnds) {
  const TcpTls first = MakeTestTls(), second = MakeTestTls();
  EXPECT_EQ(TryToConnect(Renewed(first, second), second), "");
  EXPECT_EQ(TryToConnect(second, Renewed(first, second)), "");
  EXPECT_NE(TryToConnect(Renewed(first, second), first), "");
}

TEST(TcpTls, UnusableRenewalChangesNothing) {
  const TcpTls first = MakeTestTls();
  TcpTls second = MakeTestTls();
  second.key = first.key;
  EXPECT_EQ(TryToConnect(Renewed(first, second), first), "");
}

TEST(TcpTls, ServerOfAnotherAuthorityIsRefused) {
  EXPECT_THAT(TryToConnect(MakeTestTls(), MakeTestTls()),
              HasSubstr("its certificate is refused"));
}

TEST(TcpTls, ServerWithACertificateForAnotherHostIsRefused) {
  const TcpTls tls = MakeTestTls({.names = "DNS:localhost,IP:127.0.0.2"});
  EXPECT_THAT(TryToConnect(tls, tls), HasSubstr("name in the certificate"));
}

// Needs no name server. Returns why the client has refused, or nothing.
std::string TryName(const std::string& host, const std::string& names) {
  const auto context = *TlsContext::Create(MakeTestTls({.names = names}));
  std::array<int, 2> ends{};
  EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()),
            0);
  const std::function<size_t(size_t)> no_limit;
  const auto client =
      context->Connect(FileDescriptor(ends[0]), host, &no_limit);
  const auto server = context->Accept(FileDescriptor(ends[1]), &no_limit);
  std::array<std::byte, 1> byte{};
  const iovec piece{byte.data(), byte.size()};
  for (Moved sent; sent.bytes == 0 && !sent.is_over; server->Receive(byte)) {
    sent = client->Send({&piece, 1});
  }
  return client->why_over();
}

TEST(TcpTls, HostWithAFinalDotFitsBothSpellings) {
  EXPECT_EQ(TryName("db.whale.test.", "DNS:db.whale.test."), "");
  EXPECT_EQ(TryName("db.whale.test.", "DNS:db.whale.test"), "");
  EXPECT_EQ(TryName("db.whale.test.", "DNS:*.whale.test"), "");
  EXPECT_THAT(TryName("db.whale.test.", "DNS:other.whale.test"),
              HasSubstr("name in the certificate"));
}

// Each end trusts the other's authority. Only one end has the given
// certificate.
enum class Owner { kServer, kClient };
std::string TryCertificate(Owner owner, const TestCertificate& certificate) {
  TcpTls given = MakeTestTls(certificate), other = MakeTestTls();
  std::swap(given.ca, other.ca);
  return owner == Owner::kServer ? TryToConnect(given, other)
                                 : TryToConnect(other, given);
}

TEST(TcpTls, CertificateMustBeForItsPurpose) {
  EXPECT_EQ(TryCertificate(Owner::kServer, {.purposes = "serverAuth"}), "");
  EXPECT_EQ(TryCertificate(Owner::kClient, {.purposes = "clientAuth"}), "");
  EXPECT_THAT(TryCertificate(Owner::kServer, {.purposes = "clientAuth"}),
              HasSubstr("purpose"));
  EXPECT_THAT(TryCertificate(Owner::kClient, {.purposes = "serverAuth"}),
              HasSubstr("Certificate is bad"));
}

TEST(TcpTls, ExpiredCertificateIsRefused) {
  EXPECT_THAT(TryCertificate(Owner::kServer, {.seconds_left = -60}),
              HasSubstr("expired"));
  EXPECT_THAT(TryCertificate(Owner::kClient, {.seconds_left = -60}),
              HasSubstr("Certificate is bad"));
}

TEST(TcpTls, RsaKeyNeeds2048Bits) {
  for (const Owner owner : {Owner::kServer, Owner::kClient}) {
    EXPECT_EQ(TryCertificate(owner, {.rsa_bits = 2048}), "");
    EXPECT_NE(TryCertificate(owner, {.rsa_bits = 1024}), "");
  }
}

TEST(TcpTls, ClientOfAnotherAuthorityIsRefused) {
  const TcpTls server = MakeTestTls();
  TcpTls client = MakeTestTls();
  client.ca = server.ca;
  EXPECT_THAT(TryToConnect(server, client), HasSubstr("TLS: "));
}

TEST(TcpTls, PlaintextAndTlsDoNotConnect) {
  const TcpTls tls = MakeTestTls();
  EXPECT_THAT(TryToConnect(tls, std::nullopt), HasSubstr("TLS settings"));
  EXPECT_THAT(TryToConnect(std::nullopt, tls), HasSubstr("TLS: "));
}

// Peers that call and never finish a handshake, or send no TLS at all.
TEST(TcpTls, HalfAHandshakeHarmsNobodyElse) {
  const TcpTls tls = MakeTestTls();
  Party server(Open({.listen_address = "127.0.0.1:0", .tls = tls}));
  const auto address =
      ResolveAddress(*ParseHostPort(server.fabric().address()))->front();
  // The beginning of a ClientHello; a record without an end; another protocol.
  const std::string beginnings[] = {std::string("\x16\x03\x01\x02\x00\x01", 6),
                                    std::string("\x17\x03\x03\x40\x00xx", 7),
                                    "GET / HTTP/1.1\r\n\r\n", ""};
  std::vector<FileDescriptor> peers;
  for (int i = 0; i < 200; ++i) {
    peers.emplace_back(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const int fd = peers.back().get();
    ASSERT_EQ(connect(fd, address.get(), address.length_bytes), 0);
    const std::string& text = beginnings[i % std::size(beginnings)];
    ASSERT_EQ(send(fd, text.data(), text.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(text.size()));
    server.fabric().Wait(0);
    server.Poll();
  }
  EXPECT_TRUE(server.seen().empty());
  Party client(Open({.tls = tls}));
  client.fabric().Connect(server.fabric().address(), {});
  while (client.seen().empty()) {
    client.Poll();
    server.Poll();
    for (const Party::Seen& seen : server.seen()) {
      server.fabric().Accept(seen.event.connection, {});
    }
  }
  EXPECT_EQ(client.seen()[0].event.kind, EventKind::kConnected)
      << client.seen()[0].data;
}

TEST(TcpTls, CertificateAndKeyMustFit) {
  TcpTls tls = MakeTestTls();
  tls.key = MakeTestTls().key;
  EXPECT_EQ(CreateTcpFabric({.tls = tls}).status().code(),
            absl::StatusCode::kInvalidArgument);
}

TEST(TcpTls, PlaintextStaysOnLoopbackUnlessAllowed) {
  const absl::Status status =
      CreateTcpFabric({.listen_address = "0.0.0.0:0"}).status();
  EXPECT_THAT(std::string(status.message()), HasSubstr("use TLS"));
  EXPECT_NE(Open({.listen_address = "0.0.0.0:0", .tls = MakeTestTls()}),
            nullptr);
  EXPECT_NE(Open({.listen_address = "0.0.0.0:0", .allow_plaintext = true}),
            nullptr);
  Party client(Open({}));
  client.fabric().Connect("192.0.2.1:7411", {});
  EXPECT_THAT(client.Await(EventKind::kConnectFailed).data,
              HasSubstr("use TLS"));
}

}  // namespace
}  // namespace whale::fabric::tcp::tls_test
