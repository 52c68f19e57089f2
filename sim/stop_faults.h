// Orderly stops of one server or of several, at any time. Some happen while the
// server, and a client, hear little of the coordinator.
//
// Thread-safety: none. Ownership: cluster and workload outlive it.
#ifndef WHALE_SIM_STOP_FAULTS_H_
#define WHALE_SIM_STOP_FAULTS_H_

#include <cstddef>
#include <cstdint>

#include "common/prng.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

class StopFaults {
 public:
  StopFaults(Cluster* cluster, Workload* workload, uint64_t seed)
      : cluster_(cluster), workload_(workload), random_(seed ^ 0x73746f7073) {}

  void Start() {
    started_ = true;
    Plan();
  }
  // No more stops begin. Servers that are stopping exit, and start again.
  void Stop() { stopped_ = true; }
  // No server is stopping, or down after a stop.
  bool AreOver() const;

 private:
  void Plan();
  void StopServer(size_t index);
  void KeepInTheDark(size_t index);
  int64_t Below(int64_t ns) {
    return static_cast<int64_t>(random_.Below(static_cast<uint64_t>(ns)));
  }

  Cluster* const cluster_;
  Workload* const workload_;
  Prng random_;
  bool started_ = false;
  bool stopped_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_STOP_FAULTS_H_
