// Decides whether a map replaces the known one, and turns it into links and
// shards.
//
// After EndAtRollback, the client sends nothing to a cluster which has undone
// what it has seen.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_MAP_UPDATES_H_
#define WHALE_CLIENT_CORE_MAP_UPDATES_H_

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/base/footprint.h"
#include "client/core/route/dispatcher.h"
#include "client/core/route/get_bundler.h"
#include "client/core/state/cluster_view.h"
#include "client/core/state/env.h"
#include "client/core/state/held_ticket.h"
#include "client/core/state/shard.h"
#include "client/core/state/value_memory.h"
#include "client/core/transport/connections.h"
#include "client/core/transport/home_reads.h"
#include "proto/control.pb.h"

namespace whale::client {

// Between two questions for a map, when the last was answered or is not yet.
inline constexpr int64_t kMapPauseNs = 20'000'000;

class MapUpdates {
 public:
  MapUpdates(Env* env, ValueMemory* memory, ClusterView* cluster,
             HeldTicket* ticket, Dispatcher* dispatcher,
             Connections* connections, const HomeReads* home_reads,
             std::array<GetBundler*, 2> bundlers)
      : env_(*env),
        memory_(*memory),
        cluster_(*cluster),
        ticket_(*ticket),
        dispatcher_(*dispatcher),
        connections_(*connections),
        home_reads_(*home_reads),
        bundlers_(bundlers) {}

  // As those of Core.
  void OnMap(const proto::ClusterMap& map);
  void EndAtRollback(Footprint borrowed);
  bool is_cluster_replaced() const { return is_cluster_replaced_; }
  bool ends_at_rollback() const { return borrowed_ != nullptr; }
  bool is_rolled_back() const { return is_rolled_back_; }

 private:
  // Returns true if `map` is to take the place of the known one.
  bool Replaces(const proto::ClusterMap& map);
  bool IsUsable(const proto::ClusterMap& map, std::string* why_not) const;
  void UpdateShares();
  void ForgetVouchers(const std::vector<bool>& changed);
  void UpdateLinks();
  bool UpdateShard(const proto::ShardEntry& entry, Shard* shard);
  // As Replaces, after EndAtRollback.
  bool TakesGuarded(const proto::ClusterMap& map, const Footprint& borrowed);
  void EndRolledBack();

  Env& env_;
  ValueMemory& memory_;
  ClusterView& cluster_;
  HeldTicket& ticket_;
  Dispatcher& dispatcher_;
  Connections& connections_;
  const HomeReads& home_reads_;
  const std::array<GetBundler*, 2> bundlers_;

  int64_t older_since_ns_ = INT64_MAX;  // the coordinator has older maps
  bool is_cluster_replaced_ = false;
  bool is_rolled_back_ = false;
  std::unique_ptr<Footprint> borrowed_;  // not null: ends at a rollback
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_MAP_UPDATES_H_
