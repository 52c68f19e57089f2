// A case in the simulator, with the costs of sim/costs.h. A thread takes its
// next turn when it has paid for the last one. The same case gives the same
// figures every time.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_REPLICATION_SIMULATION_H_
#define WHALE_BENCH_REPLICATION_SIMULATION_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "bench/replication/coordinator.h"
#include "bench/replication/load.h"
#include "bench/replication/methods.h"
#include "bench/replication/result.h"
#include "sim/costs.h"
#include "sim/sim_clock.h"
#include "sim/sim_fabric.h"
#include "sim/sim_memory.h"
#include "sim/sim_network.h"
#include "sim/world.h"

namespace whale::bench::replication {

class Simulation {
 public:
  // REQUIRES: CheckCase(config) is ok.
  explicit Simulation(const Case& config);

  // Runs to the end. Errors: those of a node and of ResultOf.
  absl::StatusOr<Result> Run();

  // --- For tests ---
  // Runs until the load is done, or for so long. Errors: those of a node.
  absl::Status RunFor(int64_t duration_ns);
  // The node's memory keeps a random part of what is not durable.
  void LosePowerAndRestart(const Place& place);
  Node& node(const Place& place) {
    return *threads_[NumberOf(config_, place)].node;
  }
  const Load& load() const { return load_; }

 private:
  struct Thread {
    Place place;
    sim::Cpu cpu;
    std::unique_ptr<sim::SimMemory> memory;
    std::unique_ptr<sim::SimFabric> fabric;
    std::vector<std::unique_ptr<sim::SimFabric>> further_fabrics;
    std::unique_ptr<Node> node;
    int64_t planned_ns = INT64_MAX;
  };

  void AddThread(const Place& place);
  void Start(uint32_t number, bool is_restarted);
  void Plan(uint32_t number, int64_t time_ns);
  void Turn(uint32_t number);
  void Tick();
  void OnPhase(Load::Phase phase);
  uint64_t MediaBytes();

  const Case config_;
  const System system_;
  sim::World world_;
  sim::SimClock clock_;
  sim::SimNetwork network_;
  Load load_;
  std::deque<sim::Host> hosts_;  // of the replicas, then one per client node
  std::vector<primary::HostRoute> host_routes_{config_.replicas};
  std::vector<std::string> addresses_;
  std::deque<Thread> threads_;  // by NumberOf
  std::deque<Coordinator> coordinators_;
  uint64_t media_bytes_ = 0;  // while the load was measured
  absl::Status status_;
};

}  // namespace whale::bench::replication

#endif  // WHALE_BENCH_REPLICATION_SIMULATION_H_
