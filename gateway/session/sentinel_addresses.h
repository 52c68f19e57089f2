// The addresses that the sentinel gives to one client.
//
// Thread-safety: as the session.
#ifndef WHALE_GATEWAY_SESSION_SENTINEL_ADDRESSES_H_
#define WHALE_GATEWAY_SESSION_SENTINEL_ADDRESSES_H_

#include <optional>
#include <vector>

#include "common/address.h"
#include "gateway/session/session.h"
#include "gateway/state/facts.h"
#include "gateway/state/peers.h"

namespace whale::gateway {

PeerReport OwnReport(const Facts& facts);
// Returns nullopt if no gateway is ready.
std::optional<Master> MasterFor(Session& session);
// With the kind of port that the client uses here.
std::vector<HostPort> OtherSentinelsFor(Session& session);
// Returns true if this gateway is not ready, and names another one.
bool SendsClientsAway(const Facts& facts);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SESSION_SENTINEL_ADDRESSES_H_
