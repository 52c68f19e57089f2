#include "control/core/plan/capacity_text.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/hash_range.h"
#include "common/unit_text.h"
#include "common/units.h"
#include "control/core/state/workers.h"
#include "logstore/pool_shares.h"

namespace whale::control {
namespace {

// Servers that are full within this part of the capacity are full together.
constexpr uint64_t kTogetherPart = 10;

template <typename Ids>
std::string NamedServers(const Ids& ids) {
  constexpr size_t kMaxNamed = 8;
  std::vector<uint32_t> named(ids.begin(), ids.end());
  const size_t others = named.size() - std::min(named.size(), kMaxNamed);
  named.resize(named.size() - others);
  return absl::StrCat(
      named.size() == 1 ? "server " : "servers ", absl::StrJoin(named, ", "),
      others == 0 ? "" : absl::StrCat(" and ", others, " more"));
}

// With workers, the id of a host.
uint32_t UnusedId(const proto::StoredState& plan) {
  uint32_t highest = 0;
  for (const proto::StoredServer& server : plan.servers()) {
    highest = std::max(highest, server.server_id());
  }
  return 1 + (WorkersOf(plan) == 1 ? highest : HostOfWorker(highest));
}

// A record never crosses the end of a segment, so large values leave gaps,
// which a replica's capacity excludes. Returns true if those take a third of
// the space. In segments of 8 MiB, only values of about 3 MiB or more cause
// that.
bool HasLargeGaps(const PlannedReplica& replica, uint64_t segment_bytes) {
  return replica.slots >= logstore::kMinReplicaSlots &&
         3 * replica.capacity_bytes <
             2 * segment_bytes * (replica.slots - logstore::kReservedSlots);
}

}  // namespace

std::string LimitText(std::span<const PlannedReplica> replicas,
                      const PlannedReplica& first, uint64_t segment_bytes) {
  uint32_t held = 0;
  uint64_t slots = 0;
  for (const PlannedReplica& replica : replicas) {
    if (replica.server != first.server) continue;
    ++held;
    slots += replica.slots;
  }
  return absl::StrCat(
      "shard ", first.shard,
      first.ClusterFreeBytes() == 0 ? " is full" : " fills first",
      " on server ", first.server, ", which has ",
      HumanBytes(slots * segment_bytes), " for ", held,
      held == 1 ? " replica" : " replicas");
}

std::string CapacityAdvice(const proto::StoredState& plan,
                           std::span<const PlannedReplica> replicas,
                           const proto::Capacity& capacity,
                           const std::set<uint32_t>& restartable) {
  const uint64_t soon_bytes =
      capacity.free_bytes() +
      (capacity.live_bytes() + capacity.free_bytes()) / kTogetherPart;
  std::set<uint32_t> full;
  std::set<uint32_t> all(capacity.idle_servers().begin(),
                         capacity.idle_servers().end());
  for (const PlannedReplica& replica : replicas) {
    all.insert(replica.server);
    if (replica.ClusterFreeBytes() <= soon_bytes) full.insert(replica.server);
  }
  const bool may_restart = std::ranges::includes(restartable, full);
  std::string advice = "see what ";
  if (may_restart) {
    advice = absl::StrCat(
        "restart ", NamedServers(full), " with a larger --pool-bytes",
        full.size() == 1
            ? ""
            : ", one at a time and each when all replicas are back",
        ", or ", advice);
  }
  // Smaller shards let servers with free space take a part of the load.
  if (full.size() < all.size() && replicas.size() < 4 * all.size() &&
      plan.shard_count() < kMaxSplitShards) {
    absl::StrAppend(&advice, "`whale admin split --shards ",
                    std::min(2 * plan.shard_count(), kMaxSplitShards),
                    " --dry-run` or ");
  }
  absl::StrAppend(&advice, "`whale admin add-server ", UnusedId(plan),
                  " --dry-run` would bring");
  if (!capacity.idle_servers().empty()) {
    absl::StrAppend(&advice, "; no replica is on ",
                    NamedServers(capacity.idle_servers()));
  }
  if (!may_restart) {
    absl::StrAppend(&advice,
                    ". A larger --pool-bytes helps too, but only when "
                    "the shards can spare ",
                    NamedServers(full), " for a moment");
  }
  if (plan.segment_bytes() == 2 * kMaxValueBytes &&
      std::ranges::any_of(replicas, [&](const PlannedReplica& replica) {
        return HasLargeGaps(replica, plan.segment_bytes());
      })) {
    absl::StrAppend(
        &advice,
        ". Values of 4 MiB can use only half of the space: store them in parts "
        "of up to 512 KiB, or create the cluster with --segment-bytes 64MiB");
  }
  return advice;
}

std::string SkewText(std::span<const PlannedReplica> replicas) {
  const auto density = [](const PlannedReplica& replica) {
    return static_cast<double>(replica.live_bytes) / replica.part;
  };
  const PlannedReplica* densest = nullptr;
  std::set<uint32_t> shards;
  double all_bytes = 0;
  for (const PlannedReplica& replica : replicas) {
    if (shards.insert(replica.shard).second) {
      all_bytes += static_cast<double>(replica.live_bytes);
    }
    if (replica.live_bytes > replica.capacity_bytes / 10 &&
        (densest == nullptr || density(replica) > density(*densest))) {
      densest = &replica;
    }
  }
  if (densest == nullptr || shards.size() < 2) return "";
  const auto own_bytes = static_cast<double>(densest->live_bytes);
  if (density(*densest) < 2 * (all_bytes - own_bytes) / (1 - densest->part)) {
    return "";
  }
  return absl::StrCat("; shard ", densest->shard, " is skewed: it has ",
                      std::lround(100 * own_bytes / all_bytes),
                      " % of the data for ", std::lround(100 * densest->part),
                      " % of the hashes");
}

std::string CapacityText(const proto::Capacity& capacity) {
  return absl::StrCat(
      HumanBytes(capacity.live_bytes()), " of live data, and ",
      capacity.free_bytes() == 0
          ? "no space for more"
          : absl::StrCat("space for ", HumanBytes(capacity.free_bytes()),
                         " more"));
}

std::string AssumptionText(const proto::Capacity& capacity) {
  if (capacity.assumed_servers().empty()) return "";
  return absl::StrCat("no pool is known of ",
                      NamedServers(capacity.assumed_servers()),
                      "; the size of the smallest other pool is assumed");
}

}  // namespace whale::control
