// An operator who splits shards while everything else goes on, and sometimes
// cancels. A split is short, so it also injects faults as steps begin.
//
// Thread-safety: none. Ownership: cluster and faults outlive it.
#ifndef WHALE_SIM_SPLITTER_H_
#define WHALE_SIM_SPLITTER_H_

#include <cstdint>
#include <string>

#include "common/prng.h"
#include "sim/cluster.h"
#include "sim/faults.h"

namespace whale::sim {

// Gives the cluster the slots that its splits need.
void MakeRoomForSplits(ClusterSetup* setup);

class Splitter {
 public:
  // `seed`: of what is asked and when.
  Splitter(Cluster* cluster, Faults* faults, uint64_t seed)
      : cluster_(cluster), faults_(faults), random_(seed ^ 0x73706c6974U) {}

  void Start();
  void Stop() { stopped_ = true; }
  // Cancels a split that waits for free space, as its status advises. Returns
  // true if none is under way.
  bool Finish();

  uint64_t finished() const;
  std::string State() const;

 private:
  void Turn();
  void Ask(uint32_t shards);

  Cluster* const cluster_;
  Faults* const faults_;
  Prng random_;
  bool stopped_ = false;
  double fault_chance_ = 0;  // for each step
  int64_t ask_at_ns_ = 0;
  int step_ = -1;  // at the last look; -1: no split
};

}  // namespace whale::sim

#endif  // WHALE_SIM_SPLITTER_H_
