// The order of a shard's members: as an operator has fixed it, or with the
// slowest sender last (protocol, section 5, "The order of the chain").
//
// A sender is moved on trial, and moved back if the shard is no faster. Only an
// operator's order is stored; after a take-over, a trial's order simply stays.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_CHANGE_CHAIN_ORDER_H_
#define WHALE_CONTROL_CORE_CHANGE_CHAIN_ORDER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "control/core/logs/cut.h"
#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// Errors: kNotFound (the shard), kInvalidArgument (a stranger, a server that is
// repeated or left out), kFailedPrecondition (`if_epoch`, zones).
absl::StatusOr<std::string> PlanChain(const proto::SetChainRequest& request,
                                      proto::StoredState* state);

// Returns why the operator's order is not applied: moves, zones or mirrors have
// changed since it was accepted. Empty: it is, or there is none.
std::string WhyChainIsIgnored(const ShardView& view);

// Watches the chain, and sets the order that the next change is to bring.
void TuneChain(const ShardView& view, ShardState* state);

// Returns why the shard changes for its order; none if it does not.
std::optional<std::string> WhyReorder(const ShardView& view);

// How long a change waits for its survivors to stop before it revokes them. A
// reorder waits two leases longer: its drain queues behind other shards on full
// links, and a revocation interrupts all shards of these servers.
int64_t StopTimeoutNs(const ShardView& view, const Change& change);

// Puts the backups of `cut` into the wanted order, unless something has failed.
void Reorder(const ShardView& view, const Change& change, Cut* cut);

// Names the hop that limits the chain, and an order that is ignored.
void WarnOfChain(const ShardView& view, proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_CHANGE_CHAIN_ORDER_H_
