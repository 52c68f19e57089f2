// Accepts the connections of a gRPC server within the limit of open files.
//
// gRPC's own listener would take the descriptors that the store needs. This one
// keeps a reserve. Shortly before only that is left, it closes the connections
// that have no call under way, and for each new caller one that only watches
// the map. Their clients connect again later. So idle clients keep no server or
// operator out. Only callers that would take the reserve are refused.
//
// Thread-safety: none. Callbacks run on its own thread, until it is destroyed.
#ifndef WHALE_CONTROL_RPC_LISTENER_H_
#define WHALE_CONTROL_RPC_LISTENER_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "common/file_descriptor.h"
#include "control/rpc/map_watchers.h"

namespace whale::control {

class Listener {
 public:
  // Owns `socket` from now on.
  using Take = std::function<void(int listener, int socket)>;
  using Warn = std::function<void(const std::string&)>;

  // Listens on all addresses of HOST:PORT; port 0 is any. Errors: as ListenOn.
  static absl::StatusOr<std::unique_ptr<Listener>> Open(
      const std::string& address);
  ~Listener();

  // `warn` may be empty. `watchers` outlives the listener, or is null.
  void Start(Take take, Warn warn, MapWatchers* watchers = nullptr);
  int port() const { return port_; }
  // Callers that this process has refused. From any thread.
  static uint64_t refusals();

 private:
  Listener() = default;
  void Run();
  // Returns false if accepting has to pause.
  bool Accept(int listener);
  void FreeFiles(int open_files, bool has_refused);
  void CloseIfIdle(int descriptor) const;

  std::vector<whale::FileDescriptor> sockets_;
  whale::FileDescriptor stop_;  // eventfd
  uint16_t port_ = 0;
  Take take_;
  Warn warn_;
  MapWatchers* watchers_ = nullptr;
  std::chrono::steady_clock::time_point sweep_at_;
  std::chrono::steady_clock::time_point warn_at_;
  std::thread thread_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_LISTENER_H_
