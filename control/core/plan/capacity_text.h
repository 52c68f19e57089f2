// What limits a cluster's capacity and what raises it, for operators.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_PLAN_CAPACITY_TEXT_H_
#define WHALE_CONTROL_CORE_PLAN_CAPACITY_TEXT_H_

#include <cstdint>
#include <set>
#include <span>
#include <string>

#include "control/core/plan/planned_replica.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// `first`: the one of `replicas` that is full first.
std::string LimitText(std::span<const PlannedReplica> replicas,
                      const PlannedReplica& first, uint64_t segment_bytes);

// `capacity`: of `replicas`, with all but its texts. `restartable`: the only
// servers whose restart it may advise.
std::string CapacityAdvice(const proto::StoredState& plan,
                           std::span<const PlannedReplica> replicas,
                           const proto::Capacity& capacity,
                           const std::set<uint32_t>& restartable);

// Returns "; shard 1 is skewed: ..." for the shard with the most data per hash,
// if that is at least twice as much as the others have, and fills a tenth of a
// replica. Otherwise returns "".
std::string SkewText(std::span<const PlannedReplica> replicas);

// "1 GiB of live data, and space for 3 GiB more"
std::string CapacityText(const proto::Capacity& capacity);

// Says which pools were guessed; empty if none was.
std::string AssumptionText(const proto::Capacity& capacity);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_PLAN_CAPACITY_TEXT_H_
