// For tests: a coordinator's core among servers that do what directives say,
// over a store and streams in memory.
//
// One message at a time moves, so that a test can fail anything in every step.
// Every message is checked for what must always hold: see CheckStore and
// CheckDirective.
#ifndef WHALE_CONTROL_CORE_TESTING_FAKE_CLUSTER_H_
#define WHALE_CONTROL_CORE_TESTING_FAKE_CLUSTER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "control/core/coordinator_core.h"
#include "control/core/testing/fake_server.h"
#include "tickets/ticket.h"

namespace whale::control {

inline constexpr int64_t kMs = 1'000'000;

// A cluster to be formed, with the default of three replicas.
inline ClusterOptions WithShards(uint32_t count) {
  ClusterOptions options;
  options.shard_count = count;
  return options;
}

class FakeCluster {
 public:
  explicit FakeCluster(const ClusterOptions& options, int64_t form_wait_ns = 0);

  // ---- what happens
  // All servers 1 to n come up, blank, and the cluster settles.
  void Form();
  // `workers`: servers of each host; `shards`: of its pool, 0: any number.
  FakeServer& AddServer(uint32_t id, uint32_t workers = 1, uint32_t shards = 0);
  // All servers of a host that runs `workers` of them, in a zone of their own.
  void AddHost(uint32_t host, uint32_t workers, uint32_t shards);
  void Kill(uint32_t id);     // its stream closes
  void Start(uint32_t id);    // after Kill: the next process, same pool
  void Restart(uint32_t id);  // both
  void RestartCoordinator();
  // The coordinator restarts with this store, `later_s` later by its calendar.
  void PutStoreBack(std::optional<proto::StoredState> copy,
                    uint64_t later_s = 0);
  // The server restarts with a new, empty pool.
  void LosePool(uint32_t id);
  void Say(uint32_t id);  // the server sends its report
  void Advance(int64_t ns);

  // An operator's request, until it is stored and nothing more happens.
  template <typename Planner, typename Request>
  absl::StatusOr<std::string> Ask(Planner plan, const Request& request) {
    Effects effects;
    auto answer = core_->Change(
        [&](proto::StoredState* state) { return plan(request, state); }, now_ns,
        &effects);
    Execute(std::move(effects));
    Settle();
    return answer;
  }

  // ---- messages
  // Moves one message; false: there is none.
  bool Step();
  // Step lets time pass while nothing but the end of peer leases is awaited.
  bool awaits_peer_leases = true;
  void Settle();
  // Time passes, everybody alive reports, all is delivered.
  void Rounds(int count);

  // ---- what is seen
  CoordinatorCore& core() { return *core_; }
  FakeServer& server(uint32_t id) { return *servers_.at(id); }
  const proto::StoredState& stored() const { return *store_; }
  const proto::StoredShard& stored_shard(int s) const {
    return store_->shards(s);
  }
  bool formed() const { return store_.has_value(); }
  bool AllActive() const;
  proto::ClusterStatus Status() const { return core_->Status(now_ns); }
  const proto::ShardEntry& entry(int s) const { return core_->map().shards(s); }
  // The newest directive that was sent to the server, and about a shard.
  const proto::Directive& directive(uint32_t id) { return sent_[id]; }
  proto::ShardDirective directive(uint32_t id, uint32_t shard);
  std::vector<std::string> Violations() const;
  std::vector<tickets::Pass> passes;  // of clients, as they were issued

  std::map<uint32_t, std::string> zones;  // of servers that AddServer adds
  VersionRange server_versions = kReleaseVersions;  // of those that are added

  int64_t now_ns = 1'000'000'000;
  // Effects; tests that stand between core and world call it themselves.
  void Execute(Effects effects);

  // Faults.
  absl::Status store_answer;        // not ok: what the store says
  std::set<uint32_t> lost_reports;  // of these servers, reports are lost
  bool duplicate_messages = false;

 private:
  void Violation(std::string what) { violations_.push_back(std::move(what)); }
  void StoreNow(const StoreState& store);
  void CheckStore(const proto::StoredState& next);
  void CheckDirective(const SendDirective& send);
  // Whether the process, as it is, serves in the directive's epoch.
  bool MayServe(const SendDirective& send,
                const proto::ShardDirective& directive);
  void Deliver(const SendDirective& send);

  CoreOptions options_;
  std::unique_ptr<CoordinatorCore> core_;
  std::optional<proto::StoredState> store_;
  std::map<uint32_t, std::unique_ptr<FakeServer>> servers_;
  std::map<uint32_t, proto::Directive> sent_;
  std::deque<absl::AnyInvocable<void()>> messages_;
  int coordinator_life_ = 0;
  uint64_t next_incarnation_ = 100;
  // (shard, epoch): the configuration, as stored first.
  std::map<std::pair<uint32_t, uint64_t>, std::string> configurations_;
  // (shard, epoch, server): adopted it at some time.
  std::set<std::tuple<uint32_t, uint64_t, uint32_t>> adopted_;
  std::vector<std::string> violations_;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_TESTING_FAKE_CLUSTER_H_
