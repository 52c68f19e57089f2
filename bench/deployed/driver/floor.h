// The floor: a server that does only the I/O of a replicated put.
//
// The primary forwards all SETs that have arrived to its backups, one round at
// a time. Each replica writes and syncs a round once, in parallel, and then the
// primary replies. Nothing is indexed, and a GET gets a constant. Unlike
// bench/floor/, it serves many connections with TLS, and never spins.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_FLOOR_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_FLOOR_H_

#include <openssl/ssl.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace whale::bench::deployed {

struct FloorOptions {
  uint16_t port = 0;
  std::vector<uint16_t> backups;  // none: this is a backup
  std::string file;               // must be new; empty: no disk
  std::string value;
};

// Calls `on_ready` once it listens. Returns when any connection ends.
absl::Status ServeFloor(const FloorOptions& options, SSL_CTX* tls,
                        const std::function<void()>& on_ready);

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_FLOOR_H_
