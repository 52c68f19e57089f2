// The cluster's totals, for INFO and CONFIG GET.
//
// Thread-safety: as the call.
#ifndef WHALE_GATEWAY_COMMANDS_INFO_H_
#define WHALE_GATEWAY_COMMANDS_INFO_H_

#include <optional>

#include "gateway/call/call.h"
#include "whale/client.h"

namespace whale::gateway {

// Asks all shards, notes the capacity in the facts, and calls `finish`, with
// nullopt if a shard cannot count. REQUIRES: the call is not on a draft.
void CountCluster(Call& call, void (*finish)(Call&, std::optional<KeyCount>));

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_COMMANDS_INFO_H_
