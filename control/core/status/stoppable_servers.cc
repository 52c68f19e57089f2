#include "control/core/status/stoppable_servers.h"

#include <algorithm>

#include "common/workers.h"
#include "control/core/state/server_list.h"

namespace whale::control {
namespace {

// `fit`: the servers against which there is no evidence.
bool CanSpareMember(const proto::ClusterStatus& status,
                    const proto::ShardEntry& shard, uint32_t member,
                    const std::set<uint32_t>& fit) {
  // The member may be the one from which the others fetch missing values.
  const bool misses_values =
      std::ranges::any_of(status.missing(), [&](const auto& missing) {
        return missing.shard() == shard.shard() && missing.lacks_values();
      });
  // Without a write to the store, no shard can exclude a member.
  if (!shard.active() || misses_values || !status.store_trouble().empty()) {
    return false;
  }
  std::set<uint32_t> others;
  for (const uint32_t id : shard.members()) {
    if (id != member && fit.contains(id)) others.insert(id);
  }
  for (const proto::ServerReport& report : status.reports()) {
    for (const proto::ShardReport& replica : report.shards()) {
      if (replica.shard() == shard.shard() && replica.damaged())
        others.erase(report.server_id());
    }
  }
  return others.size() >= std::max(shard.policy().min_replicas(), 1U);
}

}  // namespace

std::set<uint32_t> StoppableServers(const proto::ClusterStatus& status) {
  std::set<uint32_t> servers;
  if (status.map().shards().empty()) return servers;
  for (const proto::ServerEntry& server : status.map().servers()) {
    if (server.alive()) servers.insert(server.server_id());
  }
  std::set<uint32_t> fit = servers;
  for (const proto::Suspicion& suspicion : status.suspicions()) {
    if (suspicion.rejoin_in_us() == 0) fit.erase(suspicion.server_id());
  }
  const bool has_workers = std::ranges::any_of(
      status.reports(), [](const auto& one) { return one.workers() > 1; });
  for (const proto::ShardEntry& shard : status.map().shards()) {
    for (const uint32_t member : shard.members()) {
      if (CanSpareMember(status, shard, member, fit)) continue;
      std::erase_if(servers, [&](uint32_t id) {
        return has_workers ? HostOfWorker(id) == HostOfWorker(member)
                           : id == member;
      });
    }
    // A shard that has stopped may need any server that is to hold it.
    if (!shard.active()) {
      std::erase_if(servers,
                    [&](uint32_t id) { return Contains(shard.placed(), id); });
    }
  }
  return servers;
}

}  // namespace whale::control
