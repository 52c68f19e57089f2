// The number of replicas, and the policies that depend on it, for a store that
// is rebuilt (docs/spec/recovery_replicas.pml).
//
// Thread-safety: none. Ownership: the view and the reports outlive it.
#ifndef WHALE_CONTROL_CORE_RECOVERY_RECOVERED_REPLICAS_H_
#define WHALE_CONTROL_CORE_RECOVERY_RECOVERED_REPLICAS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

class RecoveredReplicas {
 public:
  // `cluster.wanted` is the old store, or empty. REQUIRES: there are `pools`.
  RecoveredReplicas(const ClusterView& cluster,
                    const std::vector<const proto::ServerReport*>& pools);

  // The number that the rebuilt store gets.
  uint32_t planned() const { return planned_; }
  // So many logs of a shard show that none is missing.
  uint32_t expected() const { return expected_; }
  // For the operator. None: a pool, a process or the old store knows the
  // number.
  std::optional<std::string> Assumption() const;

  proto::Policy DefaultPolicy() const;
  // Gives the shard, which has its epoch, its policy and the next one.
  // The window of that policy bounds the versions that may have been given.
  void SetPolicies(proto::StoredShard* shard) const;
  // Returns true if a process, a pool or the old store knows the window of the
  // shard's epoch.
  bool KnowsWindow(const proto::StoredShard& shard) const;
  // The lowest `min_replicas` with which the shard may have acknowledged
  // writes.
  uint32_t MinCopies(const proto::StoredShard& shard) const;

 private:
  // Pools store this one setting, so it survives the restart of all servers.
  void TakeSyncsFromPools(const proto::StoredShard& shard,
                          proto::Policy* policy, proto::Policy* next) const;
  // The largest that any pool has stored for the shard; 0: none has.
  uint64_t WindowOfPools(uint32_t shard) const;
  proto::Policy PolicyOfFlags(uint32_t replicas) const;
  // Null: no old store has the shard.
  const proto::StoredShard* OldShard(uint32_t shard) const;
  // The process in the shard's epoch that was last told its policy, or null.
  const proto::ServerReport* NewestWitness(
      const proto::StoredShard& shard) const;

  const ClusterView& cluster_;
  const std::vector<const proto::ServerReport*>& pools_;
  bool is_assumed_ = false;
  uint32_t expected_ = 0;
  uint32_t planned_ = 0;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_RECOVERY_RECOVERED_REPLICAS_H_
