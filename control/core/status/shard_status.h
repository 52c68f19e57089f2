// The status of one shard, for people. Decisions never depend on it.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATUS_SHARD_STATUS_H_
#define WHALE_CONTROL_CORE_STATUS_SHARD_STATUS_H_

#include <string>

#include "control/core/view/copy_progress.h"
#include "control/core/view/shard_view.h"

namespace whale::control {

// The shard as the map has it.
proto::ShardEntry EntryFor(const ShardView& view);

// For a shard that the map has as not serving. Returns true if the cause is a
// planned change that makes progress, and no member has failed.
bool IsPausedAsPlanned(const ShardView& view);

// Why the shard has fewer replicas than it should, and how far the servers are
// that are copying it; empty: it has all.
std::string WhyFewerReplicas(const ShardView& view);

// REQUIRES: HasTooFewMembers(shard).
std::string WhyFewerCopies(const proto::StoredShard& shard);

// Why a damaged member is not replaced; empty: it is, or there is none.
std::string WhyStillDamaged(const ShardView& view);

// Adds replicas that come to a server or leave it, and how far that is. A kept
// pool gets a warning instead.
void AddMoves(const ShardView& view, const CopyProgress& progress,
              proto::ClusterStatus* status);

// Adds what is missing at members that serve, if anything may be, and which
// servers may have it.
void AddMissing(const ShardView& view, proto::ClusterStatus* status);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATUS_SHARD_STATUS_H_
