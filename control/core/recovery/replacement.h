// `--replace-after`: drains a server that has failed for so long, if healthy
// servers have space for its replicas. Also moves the replica of a kept pool.
//
// Thread-safety: none; part of the core.
#ifndef WHALE_CONTROL_CORE_RECOVERY_REPLACEMENT_H_
#define WHALE_CONTROL_CORE_RECOVERY_REPLACEMENT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "control/core/change/shard_machine.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

class Replacement {
 public:
  using Plan =
      absl::FunctionRef<absl::StatusOr<std::string>(proto::StoredState* state)>;

  // Replaces one server at most. `carry_out` checks and stores a plan, as for
  // an operator.
  void Turn(const ClusterView& cluster, const std::vector<ShardMachine>& shards,
            absl::FunctionRef<absl::Status(Plan)> carry_out);
  // Why a server that is due stays; empty: none is due.
  const std::string& warning() const { return warning_; }

 private:
  int64_t next_ns_ = 0;
  std::string warning_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_REPLACEMENT_H_
