// Looks up what a cluster's status says of one server or replica.
//
// Thread-safety: pure functions.
#ifndef WHALE_DAEMON_STATUS_STATUS_LOOKUP_H_
#define WHALE_DAEMON_STATUS_STATUS_LOOKUP_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/control.pb.h"

namespace whale::daemon {

// The newest report of a server and its age; nullptr if there is none.
struct Reported {
  const proto::ServerReport* report = nullptr;
  uint64_t age_us = 0;
};
Reported ReportOf(const proto::ClusterStatus& status, uint32_t server);

// Finds the report on a shard; nullptr if there is none. `report` may be
// nullptr.
const proto::ShardReport* ShardOf(const proto::ServerReport* report,
                                  uint32_t shard);

// Servers that have run, but have not reported to this leader. The map omits
// them.
std::vector<uint32_t> UnheardServers(const proto::ClusterStatus& status);

// The live keys of all shards. Returns nothing while a shard does not serve, or
// while a split has some keys in two shards.
std::optional<uint64_t> KeysOfCluster(const proto::ClusterStatus& status);

// Role of the member at `position` of `members`, with `mirrors` mirrors:
// "primary", "mirror", "head", "middle", "tail".
std::string_view RoleName(size_t position, size_t members, uint32_t mirrors);

// The route of a shard's records, as its primary reported last: "policy",
// "by_value" or "relayed". Without such a report it is "unknown".
std::string_view RouteName(const proto::ClusterStatus& status,
                           const proto::ShardEntry& shard);

// "active" for SHARD_ACTIVE.
std::string PhaseName(proto::ShardPhase phase);

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_STATUS_STATUS_LOOKUP_H_
