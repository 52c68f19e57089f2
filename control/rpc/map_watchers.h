// The connections on which idle programs watch the map, so that a coordinator
// that is short of files can close them.
//
// Such a connection always has a call under way, so it never looks idle to the
// kernel. Its program loses nothing with it, and connects again later.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CONTROL_RPC_MAP_WATCHERS_H_
#define WHALE_CONTROL_RPC_MAP_WATCHERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace whale::control {

class MapWatchers {
 public:
  using EndCall = std::function<void()>;

  // Each connection must be named here before its first call.
  void OnAccepted(int socket);
  // `peer` is as gRPC writes it. gRPC keeps a descriptor until its last call is
  // finished, so `end_call` must do that, unless it has happened.
  void OnWatch(std::string_view peer, EndCall end_call);
  // Closes the connection that has watched for longest. Returns false if there
  // is none.
  bool CloseOne();

 private:
  struct Connection {
    std::string peer;
    uint64_t since = 0;  // its key in `watching_`; 0: it has not watched
    EndCall end_call = nullptr;
  };

  // REQUIRES: the lock is held.
  Connection Remove(int socket);

  // Entries outlast their connections, until the descriptor is used again.
  std::mutex mutex_;  // guards the rest
  std::map<int, Connection> connections_;
  std::map<std::string, int, std::less<>> sockets_;  // by peer
  std::map<uint64_t, int> watching_;
  uint64_t watches_ = 0;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_MAP_WATCHERS_H_
