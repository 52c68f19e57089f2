// Members that report to the coordinator, but cannot work with each other
// (protocol, section 8, "Links").
//
// A failed link has two ends, and either may be the sick one. The server that
// reports the link is often the healthy end, so both ends count alike.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_MEMBERS_LINKS_H_
#define WHALE_CONTROL_CORE_MEMBERS_LINKS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"

namespace whale::control {

struct CutOff {
  std::vector<uint32_t> members;
  std::string why;
};

// The members that the next configuration excludes, so that no failed link and
// no stalled backup is left. Empty if there is none, or if too few would stay.
CutOff CutOffMembers(const ShardView& view);

// Returns true if a link between two processes of the change has failed, and
// another change could do without that link.
bool ShouldRestartForLinks(const ShardView& view, const Change& change);

// Returns true if a link between `server` and a member is failed or suspected.
bool HasLinkFault(const ShardView& view, uint32_t server);

// Returns true if all fit members have connections to the present process of
// `server`.
bool IsReachedByMembers(const ShardView& view, uint32_t server);

// Returns true if no link between the servers that the plan has the shard on is
// failed or suspected, and none of these servers is a stalled backup.
bool PlacedWorkTogether(const ShardView& view);

// Why the shard waits for a backup; empty if it does not.
std::string WhyBackupStalls(const ShardView& view);

// Adds one warning for each server that others cannot reach, and each reason.
void WarnOfLinks(const ClusterView& cluster, proto::ClusterStatus* status);

// Returns true if all servers that the plan has the shard on are members that
// stay, reach each other, and have all values below the cut.
bool AllPlacedAreWhole(const ShardView& view);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_MEMBERS_LINKS_H_
