// A cluster of three servers, with what can happen to its clocks and members.
//
// Each fault tells the checker by how much it may shift TTLs, and runs the
// world until all replicas serve again. Servers are named by their index.
//
// Thread-safety: none. Failure: after the first problem the world stands still.
#ifndef WHALE_SIM_CLOCKS_RIG_H_
#define WHALE_SIM_CLOCKS_RIG_H_

#include <array>
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sim/clocks/ttl_checker.h"
#include "sim/clocks/ttl_probe.h"
#include "sim/cluster.h"

namespace whale::sim::clocks {

// One shard with the shipped defaults.
ClusterSetup ShippedSetup(Prng& random);
// Pauses stop the clock of a server. With `long_lease`, a pause
// of up to 5 s excludes nobody.
void RunOnVms(bool long_lease, ClusterSetup* setup);

class Rig {
 public:
  static constexpr size_t kServers = 3;

  Rig(uint64_t seed, const ClusterSetup& setup, FILE* trace);

  Cluster& cluster() { return cluster_; }
  TtlChecker& checker() { return checker_; }
  TtlProbe& probe() { return probe_; }
  // Of the first shard; position 0 is its primary.
  size_t Member(int position);

  void Run(int64_t for_ns);
  // `what` names the condition, in case it never holds.
  void Await(const char* what, absl::FunctionRef<bool()> holds);
  void AwaitPuts();
  // Waits until all keys have expired, and returns the first problem.
  std::string Finish();
  bool is_stalled() const { return is_stalled_; }

  // The coordinator's time of day jumps.
  void ShiftClock(int64_t by_ms);
  // The wall clock of a server's host jumps.
  void ShiftServerClock(size_t server, int64_t by_ms);
  // Returns at the end of the pause, even if the server was excluded.
  void Pause(size_t server, int64_t for_ns);
  // The processes crash together, and start after `down_ns`.
  void Restart(const std::vector<size_t>& servers, int64_t down_ns,
               bool with_coordinator = false);
  void RestartGracefully(size_t server);
  // The server's messages to the others are lost until the next fault ends.
  void Mute(size_t server);
  // The server keeps running, and returns as a learner. `meanwhile` runs once
  // it is excluded.
  void Exclude(size_t server, absl::FunctionRef<void()> meanwhile);
  void MakePrimary(size_t server);
  // Returns at once; false if the coordinator refuses.
  bool BeginSplit(uint32_t shards);
  // Waits until all replicas serve, and ends the faults.
  void Settle();

 private:
  void BeginFault(const std::string& what, Shift shift);
  Shift ShiftOfFullRestart(int64_t down_ns);
  void NoteWrongClock(int64_t by_ns);

  World world_;
  Cluster cluster_;
  TtlChecker checker_;
  TtlProbe probe_{&cluster_, &checker_};
  bool is_stalled_ = false;
  uint32_t wanted_shards_;
  int64_t error_ms_ = 0;
  std::array<int64_t, kServers> server_errors_ms_{};
  int64_t wrong_ns_ = 0;  // the sum of all jumps and stops of clocks
};

}  // namespace whale::sim::clocks

#endif  // WHALE_SIM_CLOCKS_RIG_H_
