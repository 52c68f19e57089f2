#include "control/core/view/volume_rules.h"

#include <cstdint>
#include <map>

#include "absl/strings/str_cat.h"
#include "control/core/state/next_policy.h"

namespace whale::control {
namespace {

// For each shard, the replica that has applied the most counts: one that was
// unreachable may still have a volume that is deleted.
uint64_t CountVolumes(const ServerStates& servers,
                      const proto::ServerReport& newcomer) {
  std::map<uint32_t, const proto::ShardReport*> newest;
  const auto consider = [&newest](const proto::ServerReport& report) {
    for (const proto::ShardReport& shard : report.shards()) {
      const proto::ShardReport*& best = newest[shard.shard()];
      if (best == nullptr || best->applied() < shard.applied()) best = &shard;
    }
  };
  for (const auto& [id, server] : servers) consider(server.report);
  consider(newcomer);
  uint64_t volumes = 0;
  for (const auto& [shard, report] : newest) volumes += report->volumes();
  return volumes;
}

std::string VolumesText(uint64_t volumes) {
  return absl::StrCat("the cluster has ", volumes,
                      volumes == 1 ? " volume" : " volumes",
                      " (`whale volume list`)");
}

bool IsToEvict(const proto::StoredShard& shard) {
  return PlannedPolicy(shard).evicts();
}

}  // namespace

bool DiskMayLag(const proto::ServerReport& report) {
  return report.survives() == "interval";
}

std::string WhyNotWithVolumes(const proto::ServerReport& report,
                              const ServerStates& servers) {
  if (!DiskMayLag(report) || report.ticket_key() != 0) return "";
  const uint64_t volumes = CountVolumes(servers, report);
  if (volumes == 0) return "";
  return absl::StrCat(VolumesText(volumes),
                      ", and a disk that may lag can tear volumes: start the "
                      "server with --persist always, or delete the volumes");
}

absl::Status CheckPlanWithVolumes(const proto::StoredState& before,
                                  const proto::StoredState& after,
                                  const ServerStates& servers) {
  bool begins_to_evict = false;
  for (int i = 0; i < after.shards_size(); ++i) {
    begins_to_evict |=
        IsToEvict(after.shards(i)) && !IsToEvict(before.shards(i));
  }
  const uint64_t volumes = begins_to_evict ? CountVolumes(servers, {}) : 0;
  if (volumes == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(VolumesText(volumes),
                   ", and volumes need a cluster that does not evict: delete "
                   "them first, or run the cache as a cluster of its own"));
}

}  // namespace whale::control
