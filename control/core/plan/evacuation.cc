#include "control/core/plan/evacuation.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/status_macros.h"
#include "control/core/plan/balance.h"
#include "control/core/state/server_list.h"
#include "control/core/view/dead_servers.h"
#include "proto/refusal.h"

namespace whale::control {
namespace {

// Returns a shard that `plan` still has on a server that it takes out.
std::optional<uint32_t> ShardToEvacuate(const proto::StoredState& now,
                                        const proto::StoredState& plan) {
  for (int i = 0; i < std::min(now.servers_size(), plan.servers_size()); ++i) {
    const proto::StoredServer& server = plan.servers(i);
    if (server.plan() == proto::SERVER_IN_SERVICE ||
        server.plan() == now.servers(i).plan()) {
      continue;
    }
    for (const proto::StoredShard& shard : plan.shards()) {
      if (Contains(shard.placed(), server.server_id())) return shard.shard();
    }
  }
  return std::nullopt;
}

// replace-server adds one, too, but has chosen its replicas.
bool OnlyAddsServers(const proto::StoredState& now,
                     const proto::StoredState& plan) {
  const std::map<uint32_t, int> before = Loads(now);
  const std::map<uint32_t, int> after = Loads(plan);
  return after.size() > before.size() && std::ranges::includes(after, before);
}

}  // namespace

absl::Status CompletePlan(const ClusterView& cluster,
                          proto::StoredState* plan) {
  std::vector<uint32_t> dead = DeadServers(cluster);
  // A drained server that is added again is not among the dead: like a new one,
  // it may be started afterwards.
  if (OnlyAddsServers(cluster.wanted, *plan)) {
    WHALE_RETURN_IF_ERROR(CheckNoneMayRegister(cluster, dead));
    BalanceIfPossible(plan, dead);
  }
  if (!ShardToEvacuate(cluster.wanted, *plan)) return absl::OkStatus();
  const std::map<uint32_t, int> staying = Loads(*plan);
  std::erase_if(dead, [&](uint32_t id) { return !staying.contains(id); });
  WHALE_RETURN_IF_ERROR(CheckNoneMayRegister(cluster, dead));
  EvacuateAround(dead, plan);
  const std::optional<uint32_t> left = ShardToEvacuate(cluster.wanted, *plan);
  if (!left) return absl::OkStatus();
  return proto::Refuse(
      proto::REFUSAL_SERVER_UNREACHABLE, "no running server can take shard ",
      *left, ": start the unreachable ",
      dead.size() == 1 ? "server " : "servers ", absl::StrJoin(dead, ", "),
      ", or name a new one with replace-server");
}

}  // namespace whale::control
