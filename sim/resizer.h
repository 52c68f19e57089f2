// An operator who keeps changing the number of replicas.
//
// Thread-safety: none. Ownership: lives as long as its world runs.
#ifndef WHALE_SIM_RESIZER_H_
#define WHALE_SIM_RESIZER_H_

#include <cstdint>

#include "common/prng.h"
#include "sim/cluster.h"

namespace whale::sim {

// Lowers what `replicas` cannot satisfy, or what would leave no server to
// spare. Returns false if the coordinator is away.
bool LowerPolicyFor(uint32_t replicas, Cluster* cluster);

class Resizer {
 public:
  Resizer(Cluster* cluster, uint64_t seed)
      : cluster_(cluster), random_(seed ^ 0x726573697a65) {}

  // Asks for numbers from `min_replicas` to that of the servers, until Stop.
  void Start(uint32_t min_replicas);
  void Stop() { is_stopped_ = true; }

  // No policy of the run has promised fewer copies.
  uint32_t min_copies() const { return min_copies_; }
  uint64_t resizes() const { return resizes_; }

 private:
  void Resize(uint32_t replicas);

  Cluster* const cluster_;
  Prng random_;
  bool is_stopped_ = false;
  uint32_t min_copies_ = UINT32_MAX;
  uint64_t resizes_ = 0;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_RESIZER_H_
