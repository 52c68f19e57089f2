// One client process in the simulator: the SDK's core over a simulated fabric,
// its questions to the coordinator over a simulated channel.
//
// Thread-safety: none. Ownership: what the constructor gets outlives it.
#ifndef WHALE_SIM_CLIENT_NODE_H_
#define WHALE_SIM_CLIENT_NODE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "client/core/core.h"
#include "sim/coordinator_node.h"
#include "sim/piece_puts.h"
#include "sim/sim_clock.h"
#include "sim/sim_fabric.h"
#include "sim/stepper.h"

namespace whale::sim {

struct ClientNodeOptions {
  uint32_t node = 0;
  uint32_t coordinator_node = 0;
  uint64_t seed = 1;
  uint64_t kernel = 0;
  int64_t clock_offset_ns = 0;
  int64_t clock_drift_ppm = 0;
  uint64_t inline_value_max_bytes = 1024;
  bool puts_pieces = false;  // Submit does, by a PiecePuts
  bool primary_reads = false;
  VersionRange versions = SpokenVersions();
};

class ClientNode final : public client::MapSource {
 public:
  // The coordinator that leads now.
  using Coordinator = std::function<CoordinatorNode&()>;
  using Done = absl::AnyInvocable<void(client::OperationResult)>;
  using Diversion = std::function<void(const client::Operation&, Done)>;

  ClientNode(World* world, SimNetwork* network, Coordinator coordinator,
             const ClientNodeOptions& options);
  // The process dies: callbacks of unfinished operations do not run.
  ~ClientNode() override;

  uint32_t node() const { return options_.node; }
  client::Core* core() { return core_.get(); }
  SimClock& clock() { return clock_; }
  void Submit(const client::Operation& operation,
              absl::AnyInvocable<void(client::OperationResult)> done);
  // Unless it is null, `diversion` gets the calls of Submit.
  void Divert(Diversion diversion) { diversion_ = std::move(diversion); }
  void PauseUntil(int64_t time_ns) { stepper_->PauseUntil(time_ns); }
  // The clock stops too, as when a hypervisor pauses the machine.
  void PauseWithClockUntil(int64_t time_ns) {
    PauseUntil(time_ns);
    clock_.Stop();
    stepper_->Wake();
  }
  void Resume() { stepper_->Resume(); }
  void Wake() { stepper_->Wake(); }
  // It has a ticket, and its cluster's version tells copies apart.
  bool can_be_copied() const;
  // As if this new node had resumed from a memory snapshot of `original`.
  // REQUIRES: original.can_be_copied().
  void BecomeCopyOf(const ClientNode& original);

  void RequestMap(uint64_t known_version) override;
  void RequestTicket(const proto::GetTicketRequest& request) override;

 private:
  int64_t Turn();
  bool CoordinatorReachable() const;
  int64_t Delay() { return world_->Between(50 * kMicrosecond, kMillisecond); }
  // Runs `action` later unless this process is gone by then.
  void Later(absl::AnyInvocable<void()> action);
  void AnswerMap(uint64_t known_version, int64_t until_ns);

  World* const world_;
  SimNetwork* const network_;
  const Coordinator coordinator_;
  const ClientNodeOptions options_;
  SimClock clock_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::unique_ptr<SimFabric> fabric_;
  std::unique_ptr<PiecePuts> piece_puts_;  // null: puts are ordinary ones
  std::unique_ptr<client::Core> core_;
  std::unique_ptr<Stepper> stepper_;
  Diversion diversion_;
  proto::TicketReply ticket_;  // the last one
};

}  // namespace whale::sim

#endif  // WHALE_SIM_CLIENT_NODE_H_
