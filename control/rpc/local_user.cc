#include "control/rpc/local_user.h"

#include <arpa/inet.h>
#include <grp.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <optional>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "common/file_descriptor.h"
#include "common/socket_address.h"
#include "common/status_macros.h"
#include "control/rpc/user_cache.h"

namespace whale::control {
namespace {

absl::Status Gone() {
  return absl::PermissionDeniedError(
      "the other end has closed its socket, so nobody knows who it was");
}

struct SocketAddress {
  int family = 0;
  in6_addr host{};
  uint16_t port = 0;
};

// "127.0.0.1:80", "[::1]:80", "localhost:80" as an address of `family`.
std::optional<SocketAddress> ParseSocketAddress(std::string_view text,
                                                int family) {
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  uint32_t port = 0;
  std::string host(text.substr(0, colon));
  if (!absl::SimpleAtoi(std::string(text.substr(colon + 1)), &port) ||
      port > UINT16_MAX) {
    return std::nullopt;
  }
  if (host.size() >= 2 && host.front() == '[') {
    host = host.substr(1, host.size() - 2);
  }
  if (host == "localhost") host = family == AF_INET ? "127.0.0.1" : "::1";
  SocketAddress parsed{.family = family, .port = static_cast<uint16_t>(port)};
  if (inet_pton(family, host.c_str(), &parsed.host) != 1) return std::nullopt;
  return parsed;
}

// An IPv4 address that is written as one of IPv6 becomes one of IPv4.
SocketAddress Unmapped(SocketAddress address) {
  if (address.family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&address.host)) {
    return address;
  }
  SocketAddress plain{.family = AF_INET, .port = address.port};
  std::memcpy(&plain.host, address.host.s6_addr + 12, 4);
  return plain;
}

bool IsLoopbackAddress(const SocketAddress& address) {
  return address.family == AF_INET ? address.host.s6_addr[0] == 127
                                   : IN6_IS_ADDR_LOOPBACK(&address.host) != 0;
}

std::optional<SocketAddress> ParsePeer(std::string_view peer) {
  const std::string plain = absl::StrReplaceAll(
      std::string(peer),
      {{"%5B", "["}, {"%5D", "]"}, {"%5b", "["}, {"%5d", "]"}});
  absl::string_view rest = plain;
  const int family = absl::ConsumePrefix(&rest, "ipv4:")   ? AF_INET
                     : absl::ConsumePrefix(&rest, "ipv6:") ? AF_INET6
                                                           : AF_UNSPEC;
  if (family == AF_UNSPEC) return std::nullopt;
  std::optional<SocketAddress> parsed =
      ParseSocketAddress({rest.data(), rest.size()}, family);
  if (parsed) parsed = Unmapped(*parsed);
  return parsed;
}

// "0100007F:1F90": words of 32 bits as this machine has them in memory.
bool IsAt(const std::string& text, const SocketAddress& address) {
  char expected[64];
  uint32_t words[4];
  std::memcpy(words, &address.host, sizeof(words));
  if (address.family == AF_INET) {
    std::snprintf(expected, sizeof(expected), "%08" PRIX32 ":%04X", words[0],
                  address.port);
  } else {
    std::snprintf(expected, sizeof(expected),
                  "%08" PRIX32 "%08" PRIX32 "%08" PRIX32 "%08" PRIX32 ":%04X",
                  words[0], words[1], words[2], words[3], address.port);
  }
  return text == expected;
}

SocketAddress Mapped(const SocketAddress& address) {
  SocketAddress mapped{.family = AF_INET6, .port = address.port};
  mapped.host.s6_addr[10] = mapped.host.s6_addr[11] = 0xff;
  std::memcpy(mapped.host.s6_addr + 12, &address.host, 4);
  return mapped;
}

// Whether a socket in this state is the one that is asked for. A peer that has
// sent everything may have said so, and still own its socket.
bool IsWantedState(uint32_t state, uint16_t own_port) {
  if (own_port == 0) return state == TCP_LISTEN;
  return state == TCP_ESTABLISHED || state == TCP_FIN_WAIT1 ||
         state == TCP_FIN_WAIT2;
}

// A listener may listen on all addresses.
bool IsSocketOf(const std::string& local, const std::string& remote,
                const SocketAddress& peer, const SocketAddress& own) {
  if (!IsAt(remote, own)) return false;
  const SocketAddress any{.family = peer.family, .port = peer.port};
  return IsAt(local, peer) || (own.port == 0 && IsAt(local, any));
}

// kNotFound: no such connection in this table.
absl::StatusOr<uid_t> FindInTable(const char* path, const SocketAddress& peer,
                                  const SocketAddress& own) {
  std::ifstream table(path);
  if (!table) return absl::UnavailableError(absl::StrCat("cannot read ", path));
  std::string line;
  while (std::getline(table, line)) {
    char local[64], remote[64];
    unsigned int state = 0, user = 0;
    unsigned long inode = 0;
    // NOLINTNEXTLINE(*-string-to-number-conversion): the kernel wrote them
    if (std::sscanf(line.c_str(), " %*s %63s %63s %x %*s %*s %*s %u %*s %lu",
                    local, remote, &state, &user, &inode) != 5 ||
        !IsSocketOf(local, remote, peer, own)) {
      continue;
    }
    if (!IsWantedState(state, own.port) || inode == 0) return Gone();
    return user;
  }
  return absl::NotFoundError("");
}

// A kernel without the module for sock_diag replies as it does for a socket
// that is gone. So this asks once about a socket that certainly exists.
bool HasSockDiag() {
  static std::atomic<std::optional<bool>> known;
  if (const std::optional<bool> has = known.load()) return *has;
  const absl::StatusOr<FileDescriptor> probe = ListenOn({"127.0.0.1", 0});
  if (!probe.ok()) return false;
  TcpEnds ends{.family = AF_INET,
               .peer_port = LocalAddressOf(probe->get()).Numeric().port};
  inet_pton(AF_INET, "127.0.0.1", &ends.peer);
  const absl::Status status = UserBySockDiag(ends).status();
  // Other errors may pass, such as a lack of descriptors.
  if (status.ok() || absl::IsNotFound(status)) known = status.ok();
  return status.ok();
}

// `may_read_table`: otherwise the error is kUnavailable if that is necessary.
absl::StatusOr<uid_t> User(const TcpEnds& ends, bool may_read_table) {
  absl::StatusOr<uid_t> user = UserBySockDiag(ends);
  if (user.ok() || absl::IsPermissionDenied(user.status())) return user;
  // The peer has reset its connection.
  if (absl::IsNotFound(user.status()) && HasSockDiag()) return Gone();
  // Slower, since it reads about every connection.
  return may_read_table ? UserByProcNet(ends) : absl::UnavailableError("");
}

absl::StatusOr<TcpEnds> EndsOf(std::string_view peer,
                               const std::string& address) {
  const std::optional<SocketAddress> from = ParsePeer(peer);
  if (!from || !IsLoopbackAddress(*from)) {
    return absl::PermissionDeniedError(
        absl::StrCat(std::string(peer), " is not of this machine's loopback"));
  }
  const std::optional<SocketAddress> own =
      ParseSocketAddress(address, from->family);
  if (!own) {
    return absl::UnavailableError(
        absl::StrCat("cannot tell the address of this end from ", address));
  }
  return TcpEnds{.family = from->family,
                 .peer = from->host,
                 .own = own->host,
                 .peer_port = from->port,
                 .own_port = own->port};
}

bool IsOwnUserOrRoot(uid_t user) { return user == 0 || user == geteuid(); }

}  // namespace

absl::StatusOr<uid_t> UserBySockDiag(const TcpEnds& ends) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof(request);
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = static_cast<uint8_t>(ends.family);
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = UINT32_MAX;
  inet_diag_sockid& id = request.body.id;
  id.idiag_sport = htons(ends.peer_port);
  id.idiag_dport = htons(ends.own_port);
  std::memcpy(id.idiag_src, &ends.peer, sizeof(id.idiag_src));
  std::memcpy(id.idiag_dst, &ends.own, sizeof(id.idiag_dst));
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  const auto failed = [] {
    return absl::UnavailableError(
        absl::StrCat("sock_diag: ", std::strerror(errno)));
  };
  const FileDescriptor socket(
      ::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!socket.valid() ||
      send(socket.get(), &request, sizeof(request), 0) != sizeof(request)) {
    return failed();
  }
  alignas(nlmsghdr) char answer[4096];
  const ssize_t length = recv(socket.get(), answer, sizeof(answer), 0);
  if (length < static_cast<ssize_t>(sizeof(nlmsghdr))) return failed();
  nlmsghdr header;
  std::memcpy(&header, answer, sizeof(header));
  if (header.nlmsg_type == NLMSG_ERROR) {
    nlmsgerr error;
    std::memcpy(&error, answer + NLMSG_HDRLEN, sizeof(error));
    errno = -error.error;
    if (errno == ENOENT)
      return absl::NotFoundError("sock_diag: no such socket");
    return failed();
  }
  inet_diag_msg found;
  if (header.nlmsg_type != SOCK_DIAG_BY_FAMILY ||
      length < static_cast<ssize_t>(NLMSG_HDRLEN + sizeof(found))) {
    return absl::UnavailableError("sock_diag: another answer than expected");
  }
  std::memcpy(&found, answer + NLMSG_HDRLEN, sizeof(found));
  // A listener on the peer's port is found where the peer itself is gone.
  if (found.id.idiag_dport != id.idiag_dport ||
      !IsWantedState(found.idiag_state, ends.own_port) ||
      found.idiag_inode == 0) {
    return Gone();
  }
  return found.idiag_uid;
}

absl::StatusOr<uid_t> UserByProcNet(const TcpEnds& ends) {
  const SocketAddress peer{ends.family, ends.peer, ends.peer_port};
  const SocketAddress own{ends.family, ends.own, ends.own_port};
  absl::StatusOr<uid_t> user = absl::NotFoundError("");
  if (ends.family == AF_INET) {
    user = FindInTable("/proc/net/tcp", peer, own);
    if (absl::IsNotFound(user.status())) {
      // A socket of IPv6 may be connected to an address of IPv4.
      user = FindInTable("/proc/net/tcp6", Mapped(peer), Mapped(own));
    }
  } else {
    user = FindInTable("/proc/net/tcp6", peer, own);
  }
  return absl::IsNotFound(user.status()) ? Gone() : user;
}

absl::StatusOr<uid_t> UserOfLoopbackPeer(std::string_view peer,
                                         const std::string& address) {
  WHALE_ASSIGN_OR_RETURN(const TcpEnds ends, EndsOf(peer, address));
  return User(ends, /*may_read_table=*/true);
}

absl::StatusOr<uid_t> UserOfLoopbackListener(const std::string& address) {
  for (const int family : {AF_INET, AF_INET6}) {
    const std::optional<SocketAddress> at = ParseSocketAddress(address, family);
    if (!at || !IsLoopbackAddress(*at)) continue;
    const TcpEnds ends{
        .family = family, .peer = at->host, .peer_port = at->port};
    const absl::StatusOr<uid_t> user = User(ends, /*may_read_table=*/true);
    if (user.ok()) return user;
  }
  return absl::PermissionDeniedError(
      absl::StrCat("nobody listens at ", address));
}

absl::StatusOr<gid_t> GroupByName(const std::string& name) {
  group entry;
  group* found = nullptr;
  std::vector<char> text(64 << 10);
  if (getgrnam_r(name.c_str(), &entry, text.data(), text.size(), &found) == 0 &&
      found != nullptr) {
    return found->gr_gid;
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "there is no group \"", name, "\"; name one that `getent group` lists"));
}

std::string UserText(uid_t user) {
  const std::optional<UserEntry> entry =
      UserCache::Shared().Await(user, UserCache::TimePoint::min());
  if (!entry || entry->name.empty()) return absl::StrCat("number ", user);
  return absl::StrCat(entry->name, " (", user, ")");
}

absl::StatusOr<TrustedUsers> TrustedUsers::Create(const std::string& group) {
  TrustedUsers users;
  if (group.empty()) return users;
  users.group_name_ = group;
  WHALE_ASSIGN_OR_RETURN(users.group_, GroupByName(group));
  return users;
}

std::optional<absl::Status> TrustedUsers::CheckAtOnce(
    std::string_view peer, const std::string& address) {
  WHALE_ASSIGN_OR_RETURN(const TcpEnds ends, EndsOf(peer, address));
  const absl::StatusOr<uid_t> user = User(ends, /*may_read_table=*/false);
  const bool is_decided = user.ok() ? IsOwnUserOrRoot(*user)
                                    : absl::IsPermissionDenied(user.status());
  return is_decided ? std::optional(user.status()) : std::nullopt;
}

absl::Status TrustedUsers::Check(
    std::string_view peer, const std::string& address,
    std::chrono::steady_clock::time_point connected_at) const {
  WHALE_ASSIGN_OR_RETURN(const uid_t user, UserOfLoopbackPeer(peer, address));
  if (IsOwnUserOrRoot(user)) return absl::OkStatus();
  if (group_) {
    const std::optional<UserEntry> entry =
        UserCache::Shared().Await(user, connected_at);
    if (!entry) {
      return absl::UnavailableError(absl::StrCat(
          "this machine's user database has not told the groups of user ", user,
          " yet; try again, or check it with `id ", user, "`"));
    }
    if (std::ranges::count(entry->groups, *group_) > 0) return absl::OkStatus();
  }
  return absl::PermissionDeniedError(absl::StrCat(
      "this cluster has no tokens, so it serves user ", UserText(geteuid()),
      " and root", group_ ? ", and members of group " + group_name_ : "",
      ", not user ", UserText(user),
      "; its operator can allow a group with --socket-group"));
}

}  // namespace whale::control
