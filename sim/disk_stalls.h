// The faults of runs with `--syncs majority`: disks stall by turns, the power
// fails while some of them lag, and an operator switches the policy.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_DISK_STALLS_H_
#define WHALE_SIM_DISK_STALLS_H_

#include <cstdint>

#include "sim/cluster.h"

namespace whale::sim {

// Gives the servers disks that stall, and turns the policy on. REQUIRES: there
// are three replicas or more.
void UseMajoritySyncs(uint64_t seed, ClusterSetup* setup);

class DiskStalls {
 public:
  explicit DiskStalls(Cluster* cluster) : cluster_(cluster) {}

  // Does nothing unless the cluster's setup has stalls.
  void Start();
  void Stop() { is_stopped_ = true; }
  // Some disks stall, and then all power fails: just before they continue, or
  // while they write what has gathered. Servers return within `max_down_ns`.
  void CutPowerAfterStall(int64_t max_down_ns);

 private:
  void StallOneDisk();
  void SwitchPolicy(bool syncs_majority);

  Cluster* const cluster_;
  bool is_stopped_ = false;
  int64_t rests_until_ns_ = 0;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_DISK_STALLS_H_
