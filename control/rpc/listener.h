// Accepts the connections of a gRPC server within the limit of open files.
//
// gRPC's own listener would take the descriptors that the store needs. This one
// keeps a reserve. When only that is left, it refuses callers, and closes the
// connections that have no call under way. Their clients connect again with
// their next call. So idle clients keep no server or operator out.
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

  // `warn` may be empty.
  void Start(Take take, Warn warn);
  int port() const { return port_; }
  // Callers that this process has refused. From any thread.
  static uint64_t refusals();

 private:
  Listener() = default;
  void Run();
  // Returns false if accepting has to pause.
  bool Accept(int listener);
  void OnFull(int open_files);
  void CloseIfIdle(int descriptor) const;

  std::vector<whale::FileDescriptor> sockets_;
  whale::FileDescriptor stop_;  // eventfd
  uint16_t port_ = 0;
  Take take_;
  Warn warn_;
  std::chrono::steady_clock::time_point sweep_at_;
  std::chrono::steady_clock::time_point warn_at_;
  std::thread thread_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_LISTENER_H_
