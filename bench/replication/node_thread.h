// A node on a real fabric: the body of one thread in a child process.
//
// It opens its fabric, tells its address, learns those of all others, and takes
// turns. The first client node sends the result.
#ifndef WHALE_BENCH_REPLICATION_NODE_THREAD_H_
#define WHALE_BENCH_REPLICATION_NODE_THREAD_H_

#include <string>

#include "bench/replication/host_memory.h"
#include "bench/replication/load.h"
#include "bench/replication/mailbox.h"
#include "bench/replication/methods.h"
#include "control/rpc/security.h"

namespace whale::bench::replication {

struct NodeThread {
  const Case* config = nullptr;
  const System* system = nullptr;
  Place place;
  Mailbox* mailbox = nullptr;
  std::string directory;     // for the sockets of shm
  std::string address;       // of this host
  std::string peer_address;  // of another host
  control::TlsFiles tls;
  HostMemory* memory = nullptr;
  Load* load = nullptr;

  // Returns only after it has sent a kFailure or kUnsupported.
  void operator()() const;
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_NODE_THREAD_H_
