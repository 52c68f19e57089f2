// The coordinator's process in the simulator: the real core, over a simulated
// store, clock and control channel.
//
// Thread-safety: none. Ownership: world, network, clock and store outlive it.
#ifndef WHALE_SIM_COORDINATOR_NODE_H_
#define WHALE_SIM_COORDINATOR_NODE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "control/core/coordinator_core.h"
#include "sim/sim_clock.h"
#include "sim/sim_config_store.h"
#include "sim/world.h"

namespace whale::sim {

class CoordinatorNode {
 public:
  using DirectiveSink = std::function<void(const control::SendDirective&)>;
  using TicketSink = std::function<void(const proto::TicketReply&)>;

  CoordinatorNode(World* world, SimClock* clock, SimConfigStore* store,
                  const control::CoreOptions& options, DirectiveSink directives)
      : world_(world),
        clock_(clock),
        store_(store),
        options_(options),
        directives_(std::move(directives)) {}

  bool running() const { return core_ != nullptr; }
  // Waits while another may lead on the store, unless the cluster fails over
  // fast.
  void Start();
  // What it was writing to the store may still arrive there.
  void Crash();
  // The store is out of reach, and others may lead on it once `term_ns` is
  // over. This life goes on; it notices as a leader does whose term is not
  // prolonged any more.
  void LoseStore(int64_t term_ns);
  // Its --replicas, from the next start on.
  void SetReplicasFlag(uint32_t replicas) {
    options_.cluster.replicas = replicas;
  }
  // By its own clock.
  int64_t NowNs() const { return clock_->NowNs(); }
  void OnLeadership(int64_t end_ns);
  // Takes no event until then; they come late, in order.
  void PauseUntil(int64_t time_ns);
  // All clocks of its machine jump, which the process takes for a pause.
  void Leap(int64_t by_ns);

  // Each write to the store takes so much longer from now on.
  void SetStoreDelay(int64_t delay_ns) { store_delay_ns_ = delay_ns; }

  // The time of day of its machine is wrong by so much from now on.
  void SetClockError(int64_t error_ms) { clock_->set_wall_error_ms(error_ms); }
  SimClock& clock() { return *clock_; }
  // Since an epoch of the cluster's own.
  uint64_t TimeOfDayMs() const;

  void OnReport(const proto::ServerReport& report);
  void OnServerGone(ServerId server, Incarnation incarnation);
  // kUnavailable: ask again.
  absl::Status GetTicket(const proto::GetTicketRequest& request,
                         TicketSink done);
  const proto::ClusterMap* map() const {
    return core_ == nullptr ? nullptr : &core_->map();
  }
  // It knows of every write to the store that it has arrived, or not.
  bool settled() const { return writes_under_way_ == 0; }
  // An operator's request; false: refused, or the coordinator is away.
  bool Ask(control::CoordinatorCore::Plan plan);
  // The same with a guard. The reply counts once IsStored() is true in this
  // life.
  absl::StatusOr<proto::AdminReply> Ask(const control::PlanGuard& guard,
                                        control::CoordinatorCore::Plan plan);
  // Returns true if all that this life has accepted is in the store.
  bool IsStored() const { return running() && core_->StorePending().empty(); }
  uint64_t life() const { return life_; }
  bool Balance();
  bool DeclareLost(const proto::DeclareLostRequest& request);
  absl::StatusOr<proto::RecoverReply> Recover(
      const proto::RecoverRequest& request);
  absl::StatusOr<std::string> ChooseBranch(
      const proto::ChooseBranchRequest& request);
  // None: the coordinator is away.
  std::optional<proto::ClusterStatus> Status() const;
  // For people: what an operator would be warned of.
  std::string Warnings() const;
  // Returns true if a `--wait` for the request would end with success now.
  bool IsDone(const proto::CheckPlanRequest& request) const;
  // False: refused, or the coordinator is away.
  bool RotateKey();
  // Refused, if the cluster is not ready for it.
  absl::Status RaiseVersion(bool end_old_clients = false);
  absl::Status Split(const proto::SplitRequest& request);
  absl::Status SetReplicas(const proto::SetReplicasRequest& request);

  // What it has handled since CountWork.
  struct Work {
    uint64_t reports = 0;
    uint64_t report_bytes = 0;
    uint64_t directives = 0;
    uint64_t directive_bytes = 0;
    uint64_t writes = 0;  // to the store
    uint64_t written_bytes = 0;
  };
  void CountWork() { work_ = Work(); }
  const std::optional<Work>& work() const { return work_; }

 private:
  using Input = absl::AnyInvocable<void(control::CoordinatorCore*, int64_t now,
                                        control::Effects*)>;
  void Feed(Input input);
  void Drain();
  void Apply(control::Effects effects);
  void Store(control::StoreState write);
  void Tick();
  void TickWhenDue();

  World* const world_;
  SimClock* const clock_;
  SimConfigStore* const store_;
  control::CoreOptions options_;
  const DirectiveSink directives_;

  std::unique_ptr<control::CoordinatorCore> core_;
  uint64_t life_ = 0;  // events of earlier lives are dropped
  bool store_lost_ = false;
  int64_t paused_until_ns_ = 0;
  std::optional<int64_t> delayed_since_ns_;  // by its own clock
  int64_t store_delay_ns_ = 0;
  int64_t due_ns_ = 0;  // of the last tick that the core has asked for
  std::deque<Input> inputs_;
  uint64_t writes_under_way_ = 0;  // of this life
  std::optional<Work> work_;
  uint64_t next_token_ = 1;
  std::map<uint64_t, TicketSink> tickets_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_COORDINATOR_NODE_H_
