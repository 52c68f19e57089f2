// A fault that is aimed at a busy reader: the server at which it reads is
// excluded while the clock of one machine stands still, or those of any set of
// VMs do. Once the key has a new
// value, all continue, and the reader reaches only that server. Or nobody
// pauses, the server is taken for dead, and the coordinator's clock jumps at
// the exclusion.
//
// Thread-safety: none. Ownership: cluster and workload outlive it.
#ifndef WHALE_SIM_FAILOVER_PAUSED_HOSTS_H_
#define WHALE_SIM_FAILOVER_PAUSED_HOSTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/prng.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

enum class HostAim : uint8_t {
  // Whose machine is paused.
  kServer,
  kReader,
  kBoth,
  // The server's machine is paused, and the reader's process stalls with a
  // clock that runs: before it takes a voucher, or in a callback.
  kReply,
  kCallback,
  // The coordinator's clock jumps.
  kExclusion,
  // The server's machine is paused together with any others. These servers
  // still reach each other when they continue.
  kAnySet,
};
// Returns true if reads must be right whichever VMs are paused together.
bool MayPauseAnySet(const ClusterSetup& setup);
HostAim DrawHostAim(const ClusterSetup& setup, Prng& random);
const char* HostAimName(HostAim aim);

class PausedHosts {
 public:
  PausedHosts(Cluster* cluster, Workload* workload, uint64_t seed)
      : cluster_(cluster), workload_(workload), random_(seed ^ 0x686f737473) {}

  // The first fault meets the healthiest cluster, so the scenario names it.
  void Start(HostAim first);
  // Also ends the fault that is under way.
  void Stop();

 private:
  void After(int64_t delay_ns, std::function<void()> action);
  void Aim();
  void BeginReading();
  // Gets the key so many times in quick succession.
  void Read(int count, const std::function<void()>& then);
  void Get() { GetAt(reader_, server_); }
  void GetAt(size_t client, uint32_t server);
  void StallBeforeVoucher();
  void Pause();
  void PauseAnySet();
  void FeignDeath();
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
  int puts_ = 0;
  size_t writer_ = 0;  // a position in the workload

  // Of the fault that is under way.
  HostAim aim_ = HostAim::kServer;
  int64_t stalled_at_ns_ = 0;  // by the reader's clock
  std::string key_;
  uint32_t server_ = 0;
  size_t reader_ = 0;
  std::vector<uint32_t> servers_;  // `server_`, and those that pause with it
  std::vector<size_t> clients_;    // that pause with the reader
  bool are_links_cut_ = false;
  bool is_paused_ = false;
  int64_t until_ns_ = 0;  // then all continue, even without a new value
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_PAUSED_HOSTS_H_
