// Sends the gets by which the gateway learns whether any shard serves it.
//
// Thread-safety: as the client. Ownership: the facts outlive the client.
#ifndef WHALE_GATEWAY_SERVER_PROBES_H_
#define WHALE_GATEWAY_SERVER_PROBES_H_

#include <cstdint>

#include "gateway/state/facts.h"
#include "whale/client.h"

namespace whale::gateway {

// Sends a round if one is due, and logs a change of the readiness. Call it once
// a second. `client`: null if the thread has none with a valid token.
void CheckReadiness(Client* client, int64_t now_ns, Facts* facts);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_PROBES_H_
