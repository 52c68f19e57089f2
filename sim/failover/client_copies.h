// A fault that copies clients, as a memory snapshot does. The copies resume at
// once or later, and write beside their original and each other.
//
// Thread-safety: none. Ownership: cluster and workload outlive it.
#ifndef WHALE_SIM_FAILOVER_CLIENT_COPIES_H_
#define WHALE_SIM_FAILOVER_CLIENT_COPIES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "common/prng.h"
#include "sim/workload.h"
#include "sim/world.h"

namespace whale::sim {

class ClientCopies {
 public:
  ClientCopies(World* world, Workload* workload, uint64_t seed)
      : world_(world), workload_(workload), random_(seed ^ 0x636f70696573) {}

  // Spreads the snapshots over so much time.
  void Start(int64_t duration_ns);
  void Stop() { is_stopped_ = true; }
  // Lets two new copies of a client read in turn, and returns a problem if one
  // loses its connection. REQUIRES: all faults have ended.
  std::string CheckConnections();

 private:
  void TakeSnapshot();
  void AwaitGet(ClientNode& node, const client::Operation& get);
  // Lets the client at `position` put so many values, one after the other.
  void Put(size_t position, size_t key, uint64_t count);

  World* const world_;
  Workload* const workload_;
  Prng random_;
  bool is_stopped_ = false;
  std::vector<size_t> copies_;  // positions in the workload
  uint64_t puts_ = 0;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_CLIENT_COPIES_H_
