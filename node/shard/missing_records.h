// Values that no member has, seen from one replica (protocol, section 8, "Holes
// that stay").
#ifndef WHALE_NODE_SHARD_MISSING_RECORDS_H_
#define WHALE_NODE_SHARD_MISSING_RECORDS_H_

#include <string>

#include "proto/directives.pb.h"
#include "replica/replica_state.h"

namespace whale::node {

// Makes the log of the epoch's future primary whole: puts missing records in
// the places of values below the cut that no member has. Returns why this
// server cannot be primary; empty if it can.
std::string PlaceMissingRecords(const proto::ShardDirective& wanted,
                                replica::ReplicaState* state);

}  // namespace whale::node

#endif  // WHALE_NODE_SHARD_MISSING_RECORDS_H_
