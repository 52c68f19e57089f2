// Healthy servers are excluded at random moments, while a client with an old
// map still reads from them. Peer leases must make that safe, even if the
// coordinator's clock jumps while it waits for their end.
//
// Thread-safety: none. Ownership: cluster and workload outlive it.
#ifndef WHALE_SIM_FAILOVER_FALSE_ALARMS_H_
#define WHALE_SIM_FAILOVER_FALSE_ALARMS_H_

#include <cstdint>
#include <functional>

#include "common/prng.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

// From now on, the reports of all other servers claim that their links to
// `server` are suspected, or have `failed`. 0: the reports are true again.
void Accuse(Cluster* cluster, uint32_t server, bool failed);

class FalseAlarms {
 public:
  FalseAlarms(Cluster* cluster, Workload* workload, uint64_t seed)
      : cluster_(cluster), workload_(workload), random_(seed ^ 0x616c61726d) {}

  void Start() { Plan(); }
  void Stop();

 private:
  int64_t Below(int64_t max_ns) {
    return static_cast<int64_t>(random_.Below(max_ns));
  }
  // Unless it is stopped by then.
  void After(int64_t delay_ns, std::function<void()> action);
  void Plan();
  void Exclude(uint32_t server);
  void JumpOnceExcluded(uint32_t server, int64_t until_ns);
  void SwitchPolicy();

  Cluster* const cluster_;
  Workload* const workload_;
  Prng random_;
  int alarms_ = 0;
  bool stopped_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_FALSE_ALARMS_H_
