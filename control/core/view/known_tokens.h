// The tokens that the cluster accepts, as the coordinator keeps them with the
// configuration (node/README.md, "Tickets").
//
// The list is in a file at each coordinator, and servers know only tickets. So
// the leader compares its list with the stored one. A token that has left
// revokes the ticket keys (ticket_keys.h). Tokens that have come get the next
// generation, which their tickets carry. For each generation, a shard has a
// floor: an LSN after all writes from before those tokens. Their holders cannot
// read the log below it.
//
// Thread-safety: none; plain computation for the coordinator's core.
#ifndef WHALE_CONTROL_CORE_VIEW_KNOWN_TOKENS_H_
#define WHALE_CONTROL_CORE_VIEW_KNOWN_TOKENS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "control/core/state/state_writer.h"
#include "control/core/view/shard_view.h"
#include "proto/stored.pb.h"

namespace whale::control {

// The fingerprint of every caller of a cluster without tokens. Such callers may
// do everything, so it always has generation 0, which has no floors.
inline constexpr uint64_t kNoToken = 0;

// What the leader's file says now.
struct AcceptedTokens {
  std::map<uint64_t, uint32_t> roles;  // by the tokens' fingerprints
  // A new ticket key would cut that server off.
  bool a_server_uses_another = false;

  bool operator==(const AcceptedTokens&) const = default;
};

// Makes the wanted state list these tokens. Returns true if that has begun a
// generation. REQUIRES: the state has a ticket key.
bool RecordTokens(const AcceptedTokens& accepted, StateWriter* state);

// For a state that is rebuilt from the pools, which do not say how old a token
// is. All tokens will count as new.
void ForgetTokens(proto::StoredState* state);

// Stores the floors of the shard that have become known.
void FindFloors(const ShardView& view, StateWriter* state);

// Returns nullopt if the state does not list the token.
std::optional<uint32_t> GenerationOf(const proto::StoredState& state,
                                     uint64_t fingerprint);

// Returns true if all shards have a floor for `generation`.
bool HasAllFloors(const proto::StoredState& state, uint32_t generation);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_KNOWN_TOKENS_H_
