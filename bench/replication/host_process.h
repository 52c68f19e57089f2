// One process of a case: a thread for each node of a host, or for all clients.
#ifndef WHALE_BENCH_REPLICATION_HOST_PROCESS_H_
#define WHALE_BENCH_REPLICATION_HOST_PROCESS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "bench/hosts/launcher.h"
#include "bench/hosts/line_stream.h"
#include "bench/replication/node.h"
#include "control/rpc/security.h"

namespace whale::bench::replication {

// Where the processes run.
struct Site {
  // Those of the replicas, then that of the clients. None: this machine.
  std::vector<Host> hosts;
  Launcher launcher;
  // Paths for HostMemory: none, one for all replicas, or one for each.
  std::vector<std::string> memory;
  control::TlsFiles tls;  // at the same paths on all hosts
  std::string directory;  // for the sockets of shm
};

// The last process has the clients.
inline uint32_t ProcessOf(const Case& config, const Place& place) {
  return place.role == Role::kClient ? config.replicas : place.host;
}

// Exits when the stream ends, or at SIGTERM or SIGHUP.
[[noreturn]] void RunHostProcess(const Case& config, const Site& site,
                                 uint32_t process, LineStream* parent);

// HostMemory::Lend until standard input ends, or such a signal. Prints "lent"
// once the device may be used.
absl::Status LendDevice(const std::string& path);

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_HOST_PROCESS_H_
