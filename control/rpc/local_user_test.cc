#include "control/rpc/local_user.h"

#include <arpa/inet.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/file_descriptor.h"
#include "gtest/gtest.h"

namespace whale::control::local_user_test {
namespace {

constexpr uid_t kNobody = 65534;

// A listener on loopback and one connection to it.
class Connection {
 public:
  // `mapped`: the client is a socket of IPv6 and connects to an address of
  // IPv4.
  Connection(int family, bool mapped)
      : family_(family),
        listener_(socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0)),
        client_(
            socket(mapped ? AF_INET6 : family, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    const sockaddr_storage any = Loopback(family, 0);
    EXPECT_EQ(bind(listener_.get(), reinterpret_cast<const sockaddr*>(&any),
                   SizeOf(family)),
              0);
    EXPECT_EQ(listen(listener_.get(), 1), 0);
    own_port_ = PortOf(listener_.get());
    const sockaddr_storage to =
        mapped ? MappedLoopback(own_port_) : Loopback(family, own_port_);
    EXPECT_EQ(connect(client_.get(), reinterpret_cast<const sockaddr*>(&to),
                      SizeOf(mapped ? AF_INET6 : family)),
              0);
    peer_port_ = PortOf(client_.get());
  }

  TcpEnds Ends() const {
    TcpEnds ends{
        .family = family_, .peer_port = peer_port_, .own_port = own_port_};
    const char* const host = family_ == AF_INET ? "127.0.0.1" : "::1";
    inet_pton(family_, host, &ends.peer);
    inet_pton(family_, host, &ends.own);
    return ends;
  }
  std::string Peer() const {
    return family_ == AF_INET ? absl::StrCat("ipv4:127.0.0.1:", peer_port_)
                              : absl::StrCat("ipv6:%5B::1%5D:", peer_port_);
  }
  std::string Address() const { return absl::StrCat("localhost:", own_port_); }
  int client() const { return client_.get(); }
  void CloseClient() { client_.Reset(); }

 private:
  static socklen_t SizeOf(int family) {
    return family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
  }
  static sockaddr_storage Loopback(int family, uint16_t port) {
    sockaddr_storage storage{};
    if (family == AF_INET) {
      sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port)};
      address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
      std::memcpy(&storage, &address, sizeof(address));
    } else {
      const sockaddr_in6 address{.sin6_family = AF_INET6,
                                 .sin6_port = htons(port),
                                 .sin6_addr = IN6ADDR_LOOPBACK_INIT};
      std::memcpy(&storage, &address, sizeof(address));
    }
    return storage;
  }
  static sockaddr_storage MappedLoopback(uint16_t port) {
    sockaddr_in6 address{.sin6_family = AF_INET6, .sin6_port = htons(port)};
    inet_pton(AF_INET6, "::ffff:127.0.0.1", &address.sin6_addr);
    sockaddr_storage storage{};
    std::memcpy(&storage, &address, sizeof(address));
    return storage;
  }
  static uint16_t PortOf(int fd) {
    sockaddr_storage storage{};
    socklen_t length = sizeof(storage);
    getsockname(fd, reinterpret_cast<sockaddr*>(&storage), &length);
    sockaddr_in address;
    std::memcpy(&address, &storage, sizeof(address));
    return ntohs(address.sin_port);  // lies in the same place for IPv6
  }

  const int family_;
  FileDescriptor listener_;
  FileDescriptor client_;
  uint16_t own_port_ = 0;
  uint16_t peer_port_ = 0;
};

struct Case {
  int family;
  bool mapped;
};

class LocalUserTest : public testing::TestWithParam<Case> {};

TEST_P(LocalUserTest, OwnerOfAConnectionIsFoundBothWays) {
  Connection connection(GetParam().family, GetParam().mapped);
  EXPECT_EQ(UserBySockDiag(connection.Ends()).value_or(-1), geteuid());
  EXPECT_EQ(UserByProcNet(connection.Ends()).value_or(-1), geteuid());
  EXPECT_EQ(
      UserOfLoopbackPeer(connection.Peer(), connection.Address()).value_or(-1),
      geteuid());
}

TEST_P(LocalUserTest, PeerThatHasSentEverythingIsStillItsOwner) {
  Connection connection(GetParam().family, GetParam().mapped);
  ASSERT_EQ(shutdown(connection.client(), SHUT_WR), 0);
  EXPECT_EQ(UserBySockDiag(connection.Ends()).value_or(-1), geteuid());
  EXPECT_EQ(UserByProcNet(connection.Ends()).value_or(-1), geteuid());
}

TEST_P(LocalUserTest, AnotherUsersConnectionIsTheirs) {
  if (geteuid() != 0) GTEST_SKIP() << "needs root, to become another user";
  Connection connection(GetParam().family, GetParam().mapped);
  ASSERT_EQ(fchown(connection.client(), kNobody, kNobody), 0);
  EXPECT_EQ(UserBySockDiag(connection.Ends()).value_or(-1), kNobody);
  EXPECT_EQ(UserByProcNet(connection.Ends()).value_or(-1), kNobody);
}

// The kernel says of such a socket that root owns it.
TEST_P(LocalUserTest, PeerThatHasClosedItsSocketIsNotTakenForRoot) {
  Connection connection(GetParam().family, GetParam().mapped);
  connection.CloseClient();
  EXPECT_FALSE(UserBySockDiag(connection.Ends()).ok());
  EXPECT_FALSE(UserByProcNet(connection.Ends()).ok());
  EXPECT_EQ(UserOfLoopbackPeer(connection.Peer(), connection.Address())
                .status()
                .code(),
            absl::StatusCode::kPermissionDenied);
}

TEST_P(LocalUserTest, PeerThatHasResetIsRefusedWithoutTheTable) {
  Connection connection(GetParam().family, GetParam().mapped);
  EXPECT_EQ(TrustedUsers::CheckAtOnce(connection.Peer(), connection.Address()),
            absl::OkStatus());
  const linger reset{.l_onoff = 1, .l_linger = 0};
  ASSERT_EQ(setsockopt(connection.client(), SOL_SOCKET, SO_LINGER, &reset,
                       sizeof(reset)),
            0);
  connection.CloseClient();
  EXPECT_EQ(TrustedUsers::CheckAtOnce(connection.Peer(), connection.Address())
                .value_or(absl::OkStatus())
                .code(),
            absl::StatusCode::kPermissionDenied);
}

TEST_P(LocalUserTest, AnotherUserIsNotDecidedAtOnce) {
  if (geteuid() != 0) GTEST_SKIP() << "needs root, to become another user";
  Connection connection(GetParam().family, GetParam().mapped);
  ASSERT_EQ(fchown(connection.client(), kNobody, kNobody), 0);
  EXPECT_FALSE(
      TrustedUsers::CheckAtOnce(connection.Peer(), connection.Address()));
  EXPECT_EQ(
      TrustedUsers().Check(connection.Peer(), connection.Address()).code(),
      absl::StatusCode::kPermissionDenied);
}

INSTANTIATE_TEST_SUITE_P(Addresses, LocalUserTest,
                         testing::Values(Case{AF_INET, false},
                                         Case{AF_INET, true},
                                         Case{AF_INET6, false}),
                         [](const auto& info) {
                           return std::string(info.param.mapped ? "Mapped"
                                              : info.param.family == AF_INET
                                                  ? "IPv4"
                                                  : "IPv6");
                         });

TEST_P(LocalUserTest, OwnerOfAListenerIsFound) {
  Connection connection(GetParam().family, GetParam().mapped);
  EXPECT_EQ(UserOfLoopbackListener(connection.Address()).value_or(-1),
            geteuid());
  TcpEnds ends = connection.Ends();
  ends.peer_port = std::exchange(ends.own_port, 0);
  ends.own = {};
  EXPECT_EQ(UserBySockDiag(ends).value_or(-1), geteuid());
  EXPECT_EQ(UserByProcNet(ends).value_or(-1), geteuid());
  // The client's end is no listener.
  ends.peer_port = connection.Ends().peer_port;
  EXPECT_FALSE(UserBySockDiag(ends).ok());
  EXPECT_FALSE(UserByProcNet(ends).ok());
}

TEST(LocalUserTest, PeersFromElsewhereHaveNoUser) {
  for (const char* peer : {"ipv4:10.0.0.1:80", "ipv6:[fe80::1]:80",
                           "unix:/tmp/socket", "ipv4:127.0.0.1", ""}) {
    EXPECT_EQ(UserOfLoopbackPeer(peer, "127.0.0.1:7400").status().code(),
              absl::StatusCode::kPermissionDenied)
        << peer;
  }
}

TEST(LocalUserTest, GroupsByName) {
  EXPECT_EQ(GroupByName("root").value_or(-1), 0u);
  EXPECT_EQ(GroupByName("no such group").status().code(),
            absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace whale::control::local_user_test
