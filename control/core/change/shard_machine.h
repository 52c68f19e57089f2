// One shard's way from configuration to configuration (protocol, section 8).
//
// Reconciles: Advance() compares what is stored with what the members report,
// and takes the next step if there is one. A step counts only once it is
// stored. Decisions read a const ShardView and return what is to be stored; the
// machine changes nothing but its own ShardState.
//
// Thread-safety: none; part of the core.
#ifndef WHALE_CONTROL_CORE_CHANGE_SHARD_MACHINE_H_
#define WHALE_CONTROL_CORE_CHANGE_SHARD_MACHINE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "control/core/state/change_record.h"
#include "control/core/view/shard_state.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// The result of one look at a shard.
struct ShardDecision {
  std::optional<proto::StoredShard> store;  // in place of what was wanted
  std::vector<ChangeRecord> finished;       // changes that are over
  // Processes that use no lease of the shard any more that they had before.
  Processes returned_leases;
  // Nobody has a lease of the shard from an earlier coordinator.
  bool older_leases_are_over = false;
};

class ShardMachine {
 public:
  explicit ShardMachine(uint32_t shard) : shard_(shard) {}

  ShardView View(const ClusterView& cluster) const {
    return {cluster, shard_, state_};
  }

  // These processes, and no others, take part in the stored configuration.
  void Bind(Processes processes);
  // The connection from `by` to `about` died. Returns true if the shard changes
  // because of that: both take part, and `by` serves.
  bool NoteDeadConnection(const ClusterView& cluster, const ServerState& by,
                          const ServerState& about);
  // The next change makes `server` the primary. It waits only for that server's
  // sorted keys. The wish is forgotten if the server cannot lead then.
  void WantPrimary(uint32_t server) { state_.wanted_primary = server; }
  // Forgets all, as a new leader would.
  void Forget() { state_ = {}; }

  // Goes as far as it can.
  ShardDecision Advance(const ClusterView& cluster);

 private:
  // ---- shard_machine.cc
  void BindReported(const ShardView& view);
  void AdvanceActivation(const ShardView& view, ShardDecision* decision);
  // The next change does without `servers`, which do not do what they are told.
  // Returns false if the shard cannot go on without them.
  bool Exclude(const ShardView& view, const std::vector<uint32_t>& servers);
  void PauseCutOff(const ShardView& view);
  void BeginPause(const ShardView& view, uint32_t server);

  // ---- shard_change.cc
  void BeginChange(const ShardView& view, std::string reason,
                   ShardDecision* decision);
  void ChooseLeaving(const ShardView& view, Change* change);
  void AdvanceChange(const ShardView& view, ShardDecision* decision);
  void AdvanceStop(const ShardView& view);
  void AdvanceSeal(const ShardView& view, ShardDecision* decision);
  // For a change with too few survivors. Returns true once it has enough
  // refilled servers, so that its cut may be stored.
  bool AdvanceRefill(const ShardView& view, ShardDecision* decision);
  void StoreCut(const ShardView& view, ShardDecision* decision);
  void GiveUp(const ShardView& view, ShardDecision* decision);
  template <typename Step>
  void EnterStep(const ShardView& view, Step step);

  const uint32_t shard_;
  ShardState state_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_CHANGE_SHARD_MACHINE_H_
