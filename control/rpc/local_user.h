// The kernel knows which user is at the other end of a TCP connection over
// loopback.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CONTROL_RPC_LOCAL_USER_H_
#define WHALE_CONTROL_RPC_LOCAL_USER_H_

#include <netinet/in.h>
#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace whale::control {

// The user whose socket is connected to the listener `address`, HOST:PORT of
// loopback. `peer` is the other end as gRPC writes it: "ipv4:127.0.0.1:4711",
// "ipv6:[::1]:4711"; brackets may be percent-encoded.
// Errors: kPermissionDenied: the peer is not of loopback, or has closed its
// socket (the kernel then says that root owns it); kUnavailable: the kernel
// does not tell.
absl::StatusOr<uid_t> UserOfLoopbackPeer(std::string_view peer,
                                         const std::string& address);

// The user who listens at `address`, HOST:PORT of loopback.
// Errors: as above; kPermissionDenied: nobody listens there.
absl::StatusOr<uid_t> UserOfLoopbackListener(const std::string& address);

// Errors: kInvalidArgument: there is no such group.
absl::StatusOr<gid_t> GroupByName(const std::string& name);

// "alice (1000)". Only the first call for a user waits for the user database.
std::string UserText(uid_t user);

// The users of this machine who may do everything in a cluster without tokens:
// that of this process, root, and the members of a group.
class TrustedUsers {
 public:
  // `group`: empty for none. Errors: as GroupByName.
  static absl::StatusOr<TrustedUsers> Create(const std::string& group);

  // Checks who is at the other end of a connection to `address`. Errors: as
  // UserOfLoopbackPeer; kPermissionDenied: another user; kUnavailable: the
  // user's groups are not known yet. It may wait for the user database, unless
  // that has replied since `connected_at`.
  absl::Status Check(std::string_view peer, const std::string& address,
                     std::chrono::steady_clock::time_point connected_at =
                         std::chrono::steady_clock::now()) const;
  // Returns what Check would, or nothing if that needs the user database or the
  // kernel's table of all sockets.
  static std::optional<absl::Status> CheckAtOnce(std::string_view peer,
                                                 const std::string& address);

 private:
  std::string group_name_;
  std::optional<gid_t> group_;
};

// Both ends of a TCP connection, seen from the peer. The two functions ask the
// kernel in different ways; where one works, both find the same.
struct TcpEnds {
  int family = 0;   // AF_INET or AF_INET6
  in6_addr peer{};  // IPv4: the first four bytes
  in6_addr own{};
  uint16_t peer_port = 0;
  uint16_t own_port = 0;  // 0: the peer is a listener
};
// kNotFound: the socket is gone, or the kernel has no module for sock_diag.
absl::StatusOr<uid_t> UserBySockDiag(const TcpEnds& ends);
absl::StatusOr<uid_t> UserByProcNet(const TcpEnds& ends);

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_LOCAL_USER_H_
