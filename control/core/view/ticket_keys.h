// The keys for tickets, as the coordinator keeps them with the configuration.
//
// There are two at most. Tickets are made with the newest key that every server
// has. A new key pushes out the one before last, and ends its tickets. Clients
// renew long before that, because a key is replaced only after it has been in
// use for CoreOptions::key_life_ns.
//
// When a token is removed, nobody knows which tickets were issued for it. So
// both keys count as revoked, and are pushed out as soon as the other clients
// have had the time to renew their tickets.
//
// Thread-safety: none; plain computation for the coordinator's core.
#ifndef WHALE_CONTROL_CORE_VIEW_TICKET_KEYS_H_
#define WHALE_CONTROL_CORE_VIEW_TICKET_KEYS_H_

#include <cstdint>
#include <set>

#include "control/core/view/registry.h"
#include "proto/directives.pb.h"
#include "proto/stored.pb.h"
#include "tickets/keys.h"

namespace whale::control {

// Adds a key to the state, made from the coordinator's seed. REQUIRES: the
// newest key before it signs, or there is none.
void AddTicketKey(const tickets::Secret& seed, proto::StoredState* state);
// The same for a revocation: the key that is pushed out stays good for
// renewals.
void AddTicketKeyEarly(const tickets::Secret& seed, proto::StoredState* state);
// Leaves only a new key, which ends all tickets.
void ReplaceTicketKeys(const tickets::Secret& seed, uint32_t min_number,
                       proto::StoredState* state);

// The keys for servers: those stored, and which one signs. Members of a stored
// configuration count also while they are silent, because clients may still
// reach them.
proto::TicketKeys TicketKeysFor(const proto::StoredState& stored,
                                const Registry& registry);

// Returns the members that keep the newest stored key from signing.
std::set<uint32_t> MembersWithoutNewestKey(const proto::StoredState& stored,
                                           const Registry& registry);

// The keys whose tickets a client can renew.
tickets::KeyRing RenewalKeysOf(const proto::StoredState& stored);

// Returns true if servers still accept tickets of a token that was removed.
bool HasRevokedKey(const proto::StoredState& state);

// Returns true if tickets are made with the newest key.
bool NewestSigns(const proto::TicketKeys& keys);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_TICKET_KEYS_H_
