// `--balance load`: moves a primary, or later a replica, away from a server
// that stays hot (control/core/health/README.md, "Moves by load").
//
// Each change, failure, copy or split begins the samples anew. A moved shard
// rests for a while, and twice as long when it moves back.
//
// Thread-safety: none; part of the core. Only the chosen primaries are durable.
#ifndef WHALE_CONTROL_CORE_PLAN_LOAD_BALANCER_H_
#define WHALE_CONTROL_CORE_PLAN_LOAD_BALANCER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "control/core/plan/load_rates.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

class LoadBalancer {
 public:
  using Plan =
      absl::FunctionRef<absl::StatusOr<std::string>(proto::StoredState* state)>;
  // Checks and stores a plan, as for an operator.
  using CarryOut = absl::FunctionRef<absl::Status(Plan)>;

  // Makes one move at most. `is_at_rest`: no failure, change, copy or split is
  // under way.
  void Turn(const ClusterView& cluster, bool is_at_rest, CarryOut carry_out);
  // Names a server that stays hot because of one shard; or empty.
  const std::string& warning() const { return warning_; }

 private:
  struct Rest {
    Pause pause;
    uint32_t left = 0;  // the server that the shard's last move relieved
  };

  void Forget();
  // Returns true if every server has reported again.
  bool TakeSample(const ClusterView& cluster);
  // Returns the busiest server that was hot in all samples, or 0.
  uint32_t Hottest(const LoadRates& rates,
                   const proto::StoredState& state) const;
  void Relieve(uint32_t hot, const LoadRates& rates, const ClusterView& cluster,
               CarryOut carry_out);

  // Samples are comparable while these epochs and processes stay the same.
  std::vector<uint64_t> layout_;
  std::deque<LoadTotals> samples_;
  int64_t next_sample_ns_ = 0;
  uint32_t hot_ = 0;
  int64_t hot_since_ns_ = 0;
  std::map<uint32_t, Rest> rests_;  // by shard
  std::string warning_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_LOAD_BALANCER_H_
