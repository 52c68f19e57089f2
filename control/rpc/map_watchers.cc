#include "control/rpc/map_watchers.h"

#include <fcntl.h>
#include <sys/socket.h>

#include <utility>

#include "absl/strings/str_replace.h"
#include "common/file_descriptor.h"
#include "common/socket_address.h"

namespace whale::control {
namespace {

// Returns an empty string if the descriptor is no connected socket.
std::string PeerOfSocket(int socket) {
  whale::SocketAddress peer{.length_bytes = sizeof(peer.storage)};
  if (getpeername(socket, reinterpret_cast<sockaddr*>(&peer.storage),
                  &peer.length_bytes) != 0 ||
      (peer.family() != AF_INET && peer.family() != AF_INET6)) {
    return "";
  }
  return peer.Numeric().Text();
}

// "ipv6:%5B::1%5D:4711" becomes "[::1]:4711".
std::string PeerOfCall(std::string_view peer) {
  return absl::StrReplaceAll(std::string(peer), {{"ipv4:", ""},
                                                 {"ipv6:", ""},
                                                 {"%5B", "["},
                                                 {"%5D", "]"},
                                                 {"%5b", "["},
                                                 {"%5d", "]"},
                                                 {"%25", "%"}});
}

}  // namespace

MapWatchers::Connection MapWatchers::Remove(int socket) {
  auto node = connections_.extract(socket);
  if (node.empty()) return {};
  sockets_.erase(node.mapped().peer);
  watching_.erase(node.mapped().since);
  return std::move(node.mapped());
}

void MapWatchers::OnAccepted(int socket) {
  const std::string peer = PeerOfSocket(socket);
  const std::lock_guard lock(mutex_);
  Remove(socket);
  if (peer.empty()) return;
  // A server may have got the port of a program that has ended.
  if (const auto earlier = sockets_.find(peer); earlier != sockets_.end())
    Remove(earlier->second);
  connections_[socket].peer = peer;
  sockets_[peer] = socket;
}

void MapWatchers::OnWatch(std::string_view peer, EndCall end_call) {
  const std::string name = PeerOfCall(peer);
  const std::lock_guard lock(mutex_);
  const auto socket = sockets_.find(name);
  if (socket == sockets_.end()) return;
  Connection& connection = connections_.at(socket->second);
  connection.end_call = std::move(end_call);
  if (connection.since != 0) return;
  connection.since = ++watches_;
  watching_[connection.since] = socket->second;
}

bool MapWatchers::CloseOne() {
  while (true) {
    std::unique_lock lock(mutex_);
    if (watching_.empty()) return false;
    const int socket = watching_.begin()->second;
    const Connection connection = Remove(socket);
    lock.unlock();
    // gRPC may close the number at any time, and another file may get it.
    const FileDescriptor copy(fcntl(socket, F_DUPFD_CLOEXEC, 0));
    const bool is_open =
        copy.valid() && PeerOfSocket(copy.get()) == connection.peer;
    if (is_open) shutdown(copy.get(), SHUT_RDWR);
    connection.end_call();
    if (is_open) return true;
  }
}

}  // namespace whale::control
