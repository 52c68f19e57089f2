// A fault that is aimed at a busy reader: the server at which it reads is
// excluded while the clock of one machine stands still. Once the key has a new
// value, all continue, and the reader reaches only that server. Or nobody
// pauses, and the coordinator's clock jumps at the exclusion.
//
// Thread-safety: none. Ownership: cluster and workload outlive it.
#ifndef WHALE_SIM_FAILOVER_PAUSED_HOSTS_H_
#define WHALE_SIM_FAILOVER_PAUSED_HOSTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "common/prng.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

class PausedHosts {
 public:
  PausedHosts(Cluster* cluster, Workload* workload, uint64_t seed)
      : cluster_(cluster), workload_(workload), random_(seed ^ 0x686f737473) {}

  void Start();
  // Also ends the fault that is under way.
  void Stop();

 private:
  enum class Host : uint8_t { kOfServer, kOfReader, kOfBoth, kNone };
  // Where the reader's process stalls, with a clock that runs, while the
  // server's machine is paused.
  enum class Stall : uint8_t { kNone, kBeforeVoucher, kInCallback };

  void After(int64_t delay_ns, std::function<void()> action);
  void Aim();
  // Gets the key so many times in quick succession.
  void Read(int count, const std::function<void()>& then);
  void Get();
  void StallBeforeVoucher();
  void Pause();
  bool IsExcluded() const;
  void Put(int64_t timeout_ns, std::function<void()> then);
  void OverwriteOnceExcluded();
  void ReadUntilExcluded(int looks);
  void OverwriteOnceActive();
  void End();
  void Continue();
  void SetLinks(bool are_cut);

  Cluster* const cluster_;
  Workload* const workload_;
  Prng random_;
  bool is_stopped_ = false;
  int faults_ = 0;
  size_t writer_ = 0;  // a position in the workload

  // Of the fault that is under way.
  Host host_ = Host::kOfServer;
  Stall stall_ = Stall::kNone;
  int64_t stalled_at_ns_ = 0;  // by the reader's clock
  std::string key_;
  uint32_t server_ = 0;
  size_t reader_ = 0;
  bool is_paused_ = false;
  int64_t until_ns_ = 0;  // then all continue, even without a new value
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_PAUSED_HOSTS_H_
