// The operator of a crossing run: makes plans, follows the manual after losses,
// and expects that every accepted plan finishes.
//
// Thread-safety: none. Ownership: the stage outlives it.
#ifndef WHALE_SIM_CROSSING_ADMIN_H_
#define WHALE_SIM_CROSSING_ADMIN_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "sim/crossing/stage.h"

namespace whale::sim::crossing {

class Admin {
 public:
  explicit Admin(Stage* stage) : stage_(stage) {}

  // --- Plans. They return false if the coordinator refuses, or is away. ---
  bool AddServer(uint32_t id);
  bool Drain(uint32_t id);
  bool MoveShard(uint32_t shard, uint32_t from, uint32_t to);
  // Asks for one more shard.
  bool Split();
  bool CancelSplit();
  // By a server that will never come.
  bool Replace(uint32_t id);
  void CallOffReplacements();
  // The store has been replaced, and with it all plans.
  void ForgetPlans();

  // --- Losses ---
  // Crashes the servers, and starts them with empty pools.
  void LosePools(const std::vector<uint32_t>& ids);
  // Declares the shards lost that had no other pools than these.
  void DeclareLost(const std::vector<uint32_t>& ids);

  // --- Waits ---
  // Starts all processes, recovers the store if that is needed, and waits until
  // each shard has all its replicas. No plan may stand in the way of that.
  void Heal();
  // Heals, and waits until the cluster is as the plans have asked.
  void FinishPlans();
  // What Heal does if the status asks for keys to be deleted; may be null.
  void set_free_space(std::function<void()> free_space) {
    free_space_ = std::move(free_space);
  }

  // Returns null if the store is empty.
  const proto::StoredState* stored() const {
    return stage_->cluster().store().state();
  }
  uint64_t accepted() const { return accepted_; }

 private:
  template <typename Request, typename Planner>
  bool Ask(const char* what, Planner planner, const Request& request);
  bool HasAllReplicas() const;
  bool DeclareShardLost(uint32_t shard);
  void RepeatDeclarations();
  void Recover();
  void AllowOneSurvivor();
  void FreeSpaceIfAsked();
  bool SetMinReplicas(const std::vector<uint32_t>& shards, uint32_t count);
  // Waits for all earlier plans continue, also for those that were undone.
  void CheckWaits();
  bool ArePlansOver();
  void CheckPlans();

  Stage* const stage_;
  std::function<void()> free_space_;
  uint64_t accepted_ = 0;
  std::set<uint32_t> drained_;
  uint32_t min_shards_ = 0;
  std::set<uint32_t> ever_drained_;
  proto::CheckPlanRequest last_split_;
  std::map<uint32_t, uint32_t> replacements_;  // old server by new one
  // Since the cluster was last healthy:
  int64_t pools_lost_at_ns_ = INT64_MAX;
  bool is_data_lost_ = false;
  std::set<uint32_t> declared_;
  int64_t recovered_at_ns_ = 0;  // 0: not since all was healthy
  std::set<uint32_t> weakened_;  // shards that may continue with one replica
};

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_ADMIN_H_
