// The keys for tickets, as the coordinator keeps them with the configuration.
//
// There are two at most. Tickets are made with the newest key that every server
// has. A new key pushes out the one before last, and ends its tickets. Clients
// renew long before that, because a key is replaced only after it has been in
// use for CoreOptions::key_life_ns.
//
// Thread-safety: none; plain computation for the coordinator's core.
#ifndef WHALE_CONTROL_CORE_VIEW_TICKET_KEYS_H_
#define WHALE_CONTROL_CORE_VIEW_TICKET_KEYS_H_

#include "control/core/view/registry.h"
#include "proto/directives.pb.h"
#include "proto/stored.pb.h"
#include "tickets/keys.h"

namespace whale::control {

// Adds a key to the state, made from the coordinator's seed. REQUIRES: the
// newest key before it signs, or there is none.
void AddTicketKey(const tickets::Secret& seed, proto::StoredState* state);
// Leaves only a new key, which ends all tickets.
void ReplaceTicketKeys(const tickets::Secret& seed, uint32_t min_number,
                       proto::StoredState* state);

// The keys for servers: those stored, and which one signs. Members of a stored
// configuration count also while they are silent, because clients may still
// reach them.
proto::TicketKeys TicketKeysFor(const proto::StoredState& stored,
                                const Registry& registry);

// Returns true if tickets are made with the newest key.
bool NewestSigns(const proto::TicketKeys& keys);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_VIEW_TICKET_KEYS_H_
