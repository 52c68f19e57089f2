// Notices that a process has inherited clients by fork().
//
// gRPC's threads do not survive a fork. A child that inherits clients could
// only hang, in new ones too. So all its calls fail.
//
// Thread-safety: all functions from any thread.
#ifndef WHALE_CLIENT_SHARED_FORKS_H_
#define WHALE_CLIENT_SHARED_FORKS_H_

#include <atomic>

#include "absl/status/status.h"

namespace whale::client {

inline constexpr char kForkedMessage[] =
    "this process was forked while a client was open; close all clients before "
    "a fork, and open new ones after it";

// Only forks.cc sets it. It is here because each step of a client reads it.
inline std::atomic<bool> has_inherited_clients = false;
inline bool HasInheritedClients() {
  return has_inherited_clients.load(std::memory_order_relaxed);
}
inline absl::Status CheckNotForked() {
  return HasInheritedClients() ? absl::UnavailableError(kForkedMessage)
                               : absl::OkStatus();
}

// While one exists, a child of this process has inherited clients.
class OpenClient {
 public:
  OpenClient();
  ~OpenClient();
  OpenClient(const OpenClient&) = delete;
  OpenClient& operator=(const OpenClient&) = delete;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_FORKS_H_
