// What servers, clients and operators are told of splits.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_SPLIT_SPLIT_MESSAGES_H_
#define WHALE_CONTROL_CORE_SPLIT_SPLIT_MESSAGES_H_

#include <string>

#include "control/core/view/shard_view.h"
#include "proto/control.pb.h"
#include "proto/directives.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

// REQUIRES: `directive` has its shards, by number.
void AddSplits(const proto::StoredState& stored, proto::Directive* directive);

// Leaves out a child that is not named yet. REQUIRES: `map` has its shards.
void AddSplits(const proto::StoredState& stored, proto::ClusterMap* map);

void AddSplitStatus(const ClusterView& cluster, const std::string& waits_for,
                    proto::ClusterStatus* status);

// Returns true if the server may still believe in an epoch of a canceled child.
bool MayServeCanceledChild(const ClusterView& cluster, uint32_t server);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_SPLIT_SPLIT_MESSAGES_H_
