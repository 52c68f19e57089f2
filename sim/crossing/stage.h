// The machines of a crossing run, and what can be done to them.
//
// Events are scripts: the calls that wait run the world meanwhile. Once the
// judge has failed the run, they return at once.
//
// The stage tells the judge of an outage when a server fails while another one
// is down or has just come back.
//
// Thread-safety: none.
#ifndef WHALE_SIM_CROSSING_STAGE_H_
#define WHALE_SIM_CROSSING_STAGE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sim/cluster.h"
#include "sim/crossing/judge.h"
#include "sim/crossing/ledger.h"

namespace whale::sim::crossing {

inline constexpr int64_t kLeaseNs = 200 * kMillisecond;
// Of each call. A failover takes one lease and a change.
inline constexpr int64_t kTimeoutNs = 5 * kLeaseNs;
// After an outage, all serves again within this time. A coordinator that has
// just started waits 2 s for servers.
inline constexpr int64_t kRecoveryNs = 3 * kSecond;

inline constexpr HashRange kAllHashes = {.first = 0, .last = UINT64_MAX};

using PoolCopy = std::vector<std::byte>;

class Stage {
 public:
  // `world` outlives it.
  Stage(World* world, const ClusterSetup& setup);

  World& world() { return *world_; }
  Prng& random() { return world_->random(); }
  int64_t now_ns() const { return world_->now_ns(); }
  Cluster& cluster() { return cluster_; }
  Ledger& ledger() { return ledger_; }
  Judge& judge() { return judge_; }

  // --- Time ---
  void Sleep(int64_t duration_ns);
  void Nap(int64_t max_ns) { Sleep(world_->Between(0, max_ns)); }
  // Looks every `pause_ns`. Fails the run, and returns false, after 90 s.
  bool Await(const std::string& what, absl::FunctionRef<bool()> is_done,
             int64_t pause_ns = 20 * kMillisecond);

  // --- Servers, by their ids ---
  // Those that have ever been started.
  std::vector<uint32_t> servers() const;
  // Mostly the same one, so that the events of a pair meet.
  uint32_t Victim();
  ServerNode& server(uint32_t id) { return cluster_.server(id - 1); }
  // These do nothing if the server is in that state already.
  void Start(uint32_t id);
  void Crash(uint32_t id);
  void BeginGracefulStop(uint32_t id);
  // With the coordinator.
  void StartAll();
  void CrashAll();
  int64_t last_start_ns() const { return last_start_ns_; }

  // --- Pools ---
  PoolCopy CopyPool(uint32_t id);
  // Of a server that has never run: makes its pool smaller than its memory.
  void FormatPool(uint32_t id, uint32_t slots);
  // Restarts the server with a larger pool.
  void GrowPool(uint32_t id, uint32_t slots);

  // --- Snapshots of all machines ---
  void TakeSnapshot();
  const proto::StoredState& store_snapshot() const { return store_snapshot_; }
  // Leaves all processes down.
  void RollBack();
  void set_on_rollback(std::function<void()> on_rollback) {
    on_rollback_ = std::move(on_rollback);
  }

  // Fails the run if one of the cluster's own checkers has found something.
  void CheckCluster();

 private:
  void NoteFailure(uint32_t id);
  logstore::Mapping MappingOf(uint32_t id);
  std::string State();

  World* const world_;
  Cluster cluster_;
  Ledger ledger_;
  Judge judge_;
  uint32_t focus_;
  // By server: until then it is down, or may still be catching up.
  std::map<uint32_t, int64_t> weak_until_ns_;
  bool is_outage_ = false;
  int64_t last_start_ns_ = 0;
  std::map<uint32_t, PoolCopy> pool_snapshots_;
  proto::StoredState store_snapshot_;
  std::function<void()> on_rollback_ = [] {};
};

}  // namespace whale::sim::crossing

#endif  // WHALE_SIM_CROSSING_STAGE_H_
