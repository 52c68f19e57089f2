// An operator who installs the new release on one server after the other, rolls
// some back, and at last raises the cluster version, beside all other faults.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_UPGRADES_H_
#define WHALE_SIM_UPGRADES_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/prng.h"
#include "sim/cluster.h"

namespace whale::sim {

class Upgrades {
 public:
  Upgrades(Cluster* cluster, uint64_t seed);

  // Takes about `duration_ns`. REQUIRES: all servers have the last release.
  void Start(int64_t duration_ns);
  // Nothing more is installed. Servers that are stopping exit, and start again.
  void Stop() { is_stopped_ = true; }
  // No server is stopping, or down after a stop.
  bool AreOver() const;

 private:
  void Plan();
  void Step();
  void Install(size_t index, bool is_new);

  Cluster* const cluster_;
  Prng random_;
  std::vector<bool> is_new_;  // by server: what its next process has
  int64_t max_pause_ns_ = 0;  // 0: it has not started
  bool is_stopped_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_UPGRADES_H_
