// A fault that pauses or cuts off a client whose put has got no reply yet.
// Meanwhile a copy of that client writes, and the put is retried only when the
// faults end. It must still take effect once.
//
// The copy is either from before the client's first write, and resumes just
// before the retry, or it is made during the put, and continues at once.
//
// Thread-safety: none. Ownership: cluster and workload outlive it.
#ifndef WHALE_SIM_FAILOVER_SLEEPING_WRITERS_H_
#define WHALE_SIM_FAILOVER_SLEEPING_WRITERS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "common/prng.h"
#include "sim/cluster.h"
#include "sim/workload.h"

namespace whale::sim {

class SleepingWriters {
 public:
  SleepingWriters(Cluster* cluster, Workload* workload, uint64_t seed)
      : cluster_(cluster), workload_(workload), random_(seed ^ 0x736c656570) {}

  // Spreads the pauses over so much time.
  void Start(int64_t duration_ns);
  // Lets all clients continue.
  void Stop();

 private:
  // Clients are positions in the workload.
  struct Sleeper {
    std::string key;
    size_t writer = 0;
    std::optional<size_t> early_copy;
  };
  using Then = std::function<void()>;

  void Begin();
  void LoseReply(const Sleeper& sleeper);
  void Sleep(const Sleeper& sleeper);
  void SetRepliesCut(size_t client, bool are_cut);
  size_t CopyOf(size_t client);
  void Get(size_t client, const std::string& key, const Then& then);
  // So many values, one after the other.
  void Put(size_t client, const std::string& key, int count, const Then& then);

  Cluster* const cluster_;
  Workload* const workload_;
  Prng random_;
  bool is_stopped_ = false;
  std::deque<Sleeper> sleepers_;
  uint64_t puts_ = 0;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_SLEEPING_WRITERS_H_
