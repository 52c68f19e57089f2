#include "control/core/recovery/old_cluster.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "common/check.h"
#include "control/core/leader/leases.h"

namespace whale::control {
namespace {

bool IsOfStoredCluster(const proto::ServerReport& report,
                       const proto::StoredState& stored) {
  if (!report.cluster_uuid().empty()) {
    return report.cluster_uuid() == stored.cluster_uuid();
  }
  return std::ranges::any_of(stored.servers(), [&](const auto& server) {
    return server.server_id() == report.server_id();
  });
}

// A server that still runs tries its coordinators in turn. Each address that
// drops packets costs it up to 6 s, so this is enough for five of them.
constexpr int64_t kTimeToFindALeaderNs = 30'000'000'000;

bool HasListenedForSilentServers(const ClusterView& cluster) {
  const int64_t wait_ns =
      std::max(Leases::AllowanceNs(cluster.stored.longest_lease_us()),
               kTimeToFindALeaderNs);
  return cluster.registry.ListenedNs(cluster.leases.alone_since_ns(),
                                     cluster.now_ns) >= wait_ns;
}

}  // namespace

std::optional<std::string> WhyOldClusterRuns(const proto::ServerReport& report,
                                             const proto::StoredState& stored,
                                             const VersionRange& own) {
  WHALE_CHECK(IsOldCluster(stored, own));
  if (!IsOfStoredCluster(report, stored)) return std::nullopt;
  const bool is_old_release = report.newest_version() < own.oldest;
  // A process gets a ticket key with its first directive. If it has adopted no
  // epoch yet, it may still do so. If its pool is raised, the store is an old
  // copy, and the directive was not that of an old cluster.
  const bool was_directed =
      report.ticket_key() != 0 && report.pool_version() < own.oldest;
  if (!is_old_release && !was_directed) return std::nullopt;
  return absl::StrCat(
      "this cluster has version ", stored.cluster_version(),
      " and still runs: server ", report.server_id(),
      is_old_release ? " has an old release" : " has not been stopped",
      ". Nothing was changed. Either run `whale admin raise-version` with ",
      ReleaseText(own.oldest),
      " on all hosts, or stop all servers first and start them with this "
      "release");
}

std::optional<std::string> WhyOldClusterWaits(const ClusterView& cluster) {
  const proto::StoredState& stored = cluster.stored;
  WHALE_CHECK(IsOldCluster(stored, cluster.options.versions));
  const auto has_reported = [&cluster](uint32_t id) {
    return cluster.registry.Find(id) != nullptr;
  };
  std::vector<uint32_t> silent;
  for (const proto::StoredServer& server : stored.servers()) {
    if (!has_reported(server.server_id())) silent.push_back(server.server_id());
  }
  if (silent.empty()) return std::nullopt;
  const std::string waits = absl::StrCat(
      "this cluster has version ", stored.cluster_version(),
      ", and is raised to version ", cluster.options.versions.oldest,
      " once it is known to have stopped: ");
  // With peer leases, a shard serves without a coordinator, so silence proves
  // nothing. But a shard cannot serve on after a member has restarted.
  for (const proto::StoredShard& shard : stored.shards()) {
    if (std::ranges::any_of(shard.members(), has_reported)) continue;
    return absl::StrCat(waits, "no member of shard ", shard.shard(),
                        " has reported. Start one of the servers ",
                        absl::StrJoin(shard.members(), ", "),
                        ", with an empty directory if its pool is lost");
  }
  if (HasListenedForSilentServers(cluster)) return std::nullopt;
  return absl::StrCat(waits, "it waits about 30 s for the servers ",
                      absl::StrJoin(silent, ", "));
}

}  // namespace whale::control
