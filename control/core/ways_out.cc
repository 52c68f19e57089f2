#include "control/core/ways_out.h"

#include <algorithm>
#include <map>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "control/core/chain_order.h"
#include "control/core/failover/second_member.h"
#include "control/core/lost_shard.h"
#include "control/core/membership.h"

namespace whale::control {
namespace {

// $LIST stands for the shards that have this way out, $ONE for any of them.
std::string WayOut(const ShardView& view) {
  if (HasLostAllPools(view)) {
    return "all replicas came back empty. If their directories are right and "
           "the data is gone, `whale admin declare-lost $ONE --confirm` lets "
           "an empty shard serve";
  }
  if (!CannotContinue(view) || RefillUnderWay(view) != nullptr) return "";
  const std::string last_resort =
      "`whale admin declare-lost $ONE --discard-remains --confirm` gives up "
      "all data and lets an empty shard serve";
  if (view.change() != nullptr &&
      view.change()->survivors.size() >= LeastSurvivors(view)) {
    return "as a last resort, " + last_resort;
  }
  int fit = 0;
  for (const uint32_t member : view.stored().members()) {
    if (IsFit(view, member)) {
      ++fit;
    } else if (!LeaseIsOver(view, member)) {
      return "";  // time may be enough
    } else if (IsBeingEmptied(view.stored()) &&
               view.cluster.IsPresent(member)) {
      return "waits until the other shards of its servers are declared lost, "
             "or continue without their old pools";
    }
  }
  if (fit == 0) return "if no replica can come back, " + last_resort;
  return absl::StrCat(
      "if the other replicas cannot come back, `whale admin set-policy "
      "--min-replicas ",
      fit, " --shards $LIST` continues with those that are there");
}

void AddForShards(const ClusterView& cluster,
                  const std::vector<ShardMachine>& shards,
                  proto::ClusterStatus* status) {
  std::map<std::string, std::vector<uint32_t>> shards_by_way;
  for (const ShardMachine& shard : shards) {
    const ShardView view = shard.View(cluster);
    if (HasLostAllPools(view)) status->add_without_pools(view.shard);
    const std::string way = WayOut(view);
    if (!way.empty()) shards_by_way[way].push_back(view.shard);
  }
  for (const auto& [way, numbers] : shards_by_way) {
    const bool is_one = numbers.size() == 1;
    status->add_warnings(absl::StrCat(
        is_one ? "shard " : "shards ", absl::StrJoin(numbers, ", "), ": ",
        absl::StrReplaceAll(
            way, {{"$LIST", absl::StrJoin(numbers, ",")},
                  {"$ONE", is_one ? absl::StrCat(numbers[0]) : "all"}})));
  }
}

// A server that the plan counts on is waited for without end.
void AddForServers(const ClusterView& cluster, proto::ClusterStatus* status) {
  const auto& shards = cluster.stored.shards();
  for (const proto::StoredServer& server : cluster.stored.servers()) {
    const uint32_t id = server.server_id();
    const bool is_awaited =
        !cluster.IsPresent(id) &&
        std::any_of(shards.begin(), shards.end(), [id](const auto& shard) {
          return Contains(shard.placed(), id) && !Contains(shard.members(), id);
        });
    if (!is_awaited) continue;
    status->add_warnings(absl::StrCat(
        "replicas wait for server ", id,
        ": start it with `whale serve`, or let another take its place with "
        "`whale admin replace-server ",
        id, " BY`"));
  }
}

}  // namespace

void AddWaysOut(const ClusterView& cluster,
                const std::vector<ShardMachine>& shards,
                proto::ClusterStatus* status) {
  AddForShards(cluster, shards, status);
  AddForServers(cluster, status);
  for (const ShardMachine& shard : shards) {
    WarnOfChain(shard.View(cluster), status);
  }
}

}  // namespace whale::control
