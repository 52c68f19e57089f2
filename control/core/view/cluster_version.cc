#include "control/core/view/cluster_version.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/refusal.h"

namespace whale::control {
namespace {

struct Speaker {
  std::string name;
  VersionRange versions;
};

// All that must know what is written from now on.
std::vector<Speaker> SpeakersOf(
    const ClusterView& cluster,
    const std::vector<proto::StoredCoordinator>& coordinators) {
  std::vector<Speaker> speakers = {
      {"this coordinator", cluster.options.versions}};
  for (const proto::StoredCoordinator& other : coordinators) {
    speakers.push_back({absl::StrCat("coordinator ", other.address()),
                        {other.oldest_version(), other.newest_version()}});
  }
  for (const auto& [id, server] : cluster.registry.servers()) {
    speakers.push_back(
        {absl::StrCat("server ", id), VersionsOf(server.report)});
    if (server.rival == 0) continue;
    speakers.push_back({absl::StrCat("the next process of server ", id),
                        VersionsOf(server.rival_report)});
  }
  return speakers;
}

absl::Status CheckAllAreThere(const ClusterView& cluster) {
  for (const proto::StoredServer& server : cluster.wanted.servers()) {
    const std::string away = cluster.registry.WhyAway(
        server.server_id(), cluster.silence_ns, cluster.now_ns);
    if (away.empty()) continue;
    return proto::Refuse(
        proto::REFUSAL_SERVER_UNREACHABLE, away,
        ", so nobody knows whether it speaks the next version: start it, "
        "or remove it with `whale admin remove-server ",
        server.server_id(), "`");
  }
  return absl::OkStatus();
}

}  // namespace

VersionRange VersionsOf(const proto::ServerReport& report) {
  return {.oldest = report.oldest_version(), .newest = report.newest_version()};
}

std::string WhyNotOfVersion(const proto::ServerReport& report,
                            const VersionRange& own,
                            const proto::StoredState* state) {
  const VersionRange versions = VersionsOf(report);
  VersionRange needed = own;
  if (state != nullptr) {
    // An old cluster is raised before any server takes part.
    const uint32_t version = std::max(state->cluster_version(), own.oldest);
    needed = {version, version};
  }
  if (versions.oldest <= needed.newest && needed.oldest <= versions.newest) {
    return "";
  }
  return WhyNoCommonVersion(absl::StrCat("server ", report.server_id()),
                            versions, kTheCluster, needed);
}

uint32_t NewestForAll(const VersionRange& own, const Registry& registry) {
  uint32_t newest = own.newest;
  for (const auto& [id, server] : registry.servers()) {
    newest = std::min(newest, server.report.newest_version());
  }
  return newest;
}

uint32_t OldestForClients(const VersionRange& own, const Registry& registry) {
  uint32_t oldest = own.oldest;
  for (const auto& [id, server] : registry.servers()) {
    oldest = std::max(oldest, server.report.oldest_version());
  }
  return oldest;
}

absl::StatusOr<std::string> PlanVersion(
    const ClusterView& cluster,
    const std::vector<proto::StoredCoordinator>& coordinators,
    proto::StoredState* state) {
  if (absl::Status status = CheckAllAreThere(cluster); !status.ok()) {
    return status;
  }
  const std::vector<Speaker> speakers = SpeakersOf(cluster, coordinators);
  uint32_t newest = UINT32_MAX;
  uint32_t wanted = 0;
  for (const Speaker& speaker : speakers) {
    newest = std::min(newest, speaker.versions.newest);
    wanted = std::max(wanted, speaker.versions.newest);
  }
  const uint32_t present = state->cluster_version();
  if (newest > present) {
    state->set_cluster_version(newest);
    return absl::StrCat("the cluster has version ", newest,
                        " now; releases that do not speak it cannot take part "
                        "any more");
  }
  if (wanted <= present) {
    return absl::StrCat("the cluster has version ", present,
                        " already, the newest that its programs speak");
  }
  std::vector<std::string> behind;
  for (const Speaker& speaker : speakers) {
    if (speaker.versions.newest <= present) behind.push_back(speaker.name);
  }
  return proto::Refuse(proto::REFUSAL_UPGRADE_UNFINISHED, "version ", wanted,
                       " is not spoken by ", absl::StrJoin(behind, ", "),
                       ": upgrade all servers and coordinators first");
}

std::string PlanOldClients(bool end_old_clients, proto::StoredState* state) {
  const bool were_refused =
      state->oldest_client_version() > kReleaseVersions.oldest;
  state->set_oldest_client_version(end_old_clients ? state->cluster_version()
                                                   : kReleaseVersions.oldest);
  if (end_old_clients) {
    return absl::StrCat("; clients that do not speak version ",
                        state->cluster_version(), " are refused");
  }
  return were_refused ? "; clients of older versions are served again" : "";
}

void RefuseUnsupportedClients(proto::StoredState* state) {
  state->set_oldest_client_version(
      std::max(state->oldest_client_version(), kReleaseVersions.oldest));
}

}  // namespace whale::control
