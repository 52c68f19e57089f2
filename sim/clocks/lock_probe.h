// Two processes take turns with a lock, and never release it in time: each is
// paused once it has the lock. So only the TTL keeps them apart.
//
// Thread-safety: none. Ownership: as of TtlProbe.
#ifndef WHALE_SIM_CLOCKS_LOCK_PROBE_H_
#define WHALE_SIM_CLOCKS_LOCK_PROBE_H_

#include <array>
#include <cstdint>
#include <memory>

#include "client/lock/locker.h"
#include "client/readers/shared_reads.h"
#include "sim/clocks/ttl_checker.h"
#include "sim/cluster.h"

namespace whale::sim::clocks {

class LockProbe {
 public:
  // Begins at once. REQUIRES: the coordinator runs.
  LockProbe(Cluster* cluster, TtlChecker* checker,
            int64_t ttl_ns = 8 * kSecond);

  uint64_t grants() const { return grants_; }

 private:
  struct Owner {
    Owner(Cluster* cluster, const char* name, int64_t ttl_ns);
    void Call(client::LockCall call, client::Locker::Done done);

    std::shared_ptr<ClientNode> node;
    client::LogWaits waits;
    client::SharedReads reads;
    client::LockWaits locks{node->core(), &reads};
    std::shared_ptr<client::Locker> locker;
    int64_t asked_ns = 0;
  };

  void Try(size_t index);
  void OnGrant(size_t index);

  World* const world_;
  TtlChecker* const checker_;
  const int64_t ttl_ns_;
  std::array<Owner, 2> owners_;
  uint64_t grants_ = 0;
};

}  // namespace whale::sim::clocks

#endif  // WHALE_SIM_CLOCKS_LOCK_PROBE_H_
