// Counts a hash's field up by edits, and checks that each takes effect once.
//
// Thread-safety: none. Ownership: as of TtlProbe.
#ifndef WHALE_SIM_CLOCKS_COUNTER_PROBE_H_
#define WHALE_SIM_CLOCKS_COUNTER_PROBE_H_

#include <cstdint>
#include <memory>
#include <set>

#include "sim/clocks/ttl_checker.h"
#include "sim/cluster.h"

namespace whale::sim::clocks {

class CounterProbe {
 public:
  // REQUIRES: the coordinator runs.
  CounterProbe(Cluster* cluster, TtlChecker* checker)
      : client_(cluster->AddClient()), checker_(checker) {}

  void Increment();
  bool is_writing() const { return writing_ > 0; }
  uint64_t edits() const { return counts_.size(); }

 private:
  void Check(int64_t count_before, const client::OperationResult& result);

  const std::shared_ptr<ClientNode> client_;
  TtlChecker* const checker_;
  std::set<int64_t> counts_;  // in replies
  int64_t max_count_ = 0;     // edits that were not refused
  int writing_ = 0;
};

}  // namespace whale::sim::clocks

#endif  // WHALE_SIM_CLOCKS_COUNTER_PROBE_H_
