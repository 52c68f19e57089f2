// The floor: a server that does only the I/O of a replicated put.
//
// Each server is the primary of its own clients, and a backup of its peers. It
// forwards all SETs that have arrived, one round at a time, and replies once
// every server has written and synced the round. Nothing is indexed, a GET gets
// a constant, and nothing spins.
//
// Sends block, so a round must fit into a socket's buffers: else two servers
// would wait for each other.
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
  size_t peers = 0;
  // The peers that already listen. The others must connect before any client.
  std::vector<uint16_t> earlier_peers;
  std::string file;  // must be new; empty: no disk
  std::string value;
};

// Calls `on_ready` once it listens. Returns when any connection ends.
absl::Status ServeFloor(const FloorOptions& options, SSL_CTX* tls,
                        const std::function<void()>& on_ready);

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_FLOOR_H_
