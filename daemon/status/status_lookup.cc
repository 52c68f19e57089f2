#include "daemon/status/status_lookup.h"

#include "absl/strings/ascii.h"
#include "daemon/status/live_keys.h"

namespace whale::daemon {

Reported ReportOf(const proto::ClusterStatus& status, uint32_t server) {
  for (int i = 0; i < status.reports_size(); ++i) {
    if (status.reports(i).server_id() != server) continue;
    return {&status.reports(i),
            i < status.report_age_us_size() ? status.report_age_us(i) : 0};
  }
  return {};
}

const proto::ShardReport* ShardOf(const proto::ServerReport* report,
                                  uint32_t shard) {
  if (report == nullptr) return nullptr;
  for (const proto::ShardReport& s : report->shards()) {
    if (s.shard() == shard) return &s;
  }
  return nullptr;
}

std::vector<uint32_t> UnheardServers(const proto::ClusterStatus& status) {
  std::vector<uint32_t> unheard;
  for (const proto::Suspicion& suspicion : status.suspicions()) {
    if (ReportOf(status, suspicion.server_id()).report == nullptr)
      unheard.push_back(suspicion.server_id());
  }
  return unheard;
}

std::optional<uint64_t> KeysOfCluster(const proto::ClusterStatus& status) {
  if (status.map().shards().empty() ||
      status.split().step() >= proto::SPLIT_NAME) {
    return std::nullopt;
  }
  uint64_t keys = 0;
  for (const proto::ShardEntry& shard : status.map().shards()) {
    if (!shard.active() || shard.members().empty()) return std::nullopt;
    const proto::ShardReport* const primary =
        ShardOf(ReportOf(status, shard.members(0)).report, shard.shard());
    if (primary == nullptr) return std::nullopt;
    keys += LiveKeysOf(*primary);
  }
  return keys;
}

std::string_view RoleName(size_t position, size_t members, uint32_t mirrors) {
  if (position == 0) return "primary";
  if (position <= mirrors) return "mirror";
  if (position + 1 == members) return "tail";
  return position == mirrors + 1 ? "head" : "middle";
}

std::string_view RouteName(const proto::ClusterStatus& status,
                           const proto::ShardEntry& shard) {
  if (!shard.active() || shard.members().empty()) return "unknown";
  const proto::ShardReport* const report =
      ShardOf(ReportOf(status, shard.members(0)).report, shard.shard());
  if (report == nullptr) return "unknown";
  if (report->relays()) return "relayed";
  return report->sends_by_value() ? "by_value" : "policy";
}

std::string PhaseName(proto::ShardPhase phase) {
  const std::string name = proto::ShardPhase_Name(phase);
  const size_t dash = name.find('_');
  return absl::AsciiStrToLower(
      dash == std::string_view::npos ? name : name.substr(dash + 1));
}

}  // namespace whale::daemon
