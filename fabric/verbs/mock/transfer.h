// What a mock device does with work requests, and with errors.
//
// Thread-safety: the caller holds the Lock.
#ifndef WHALE_FABRIC_VERBS_MOCK_TRANSFER_H_
#define WHALE_FABRIC_VERBS_MOCK_TRANSFER_H_

#include <cstdint>

#include "fabric/verbs/mock/network.h"

namespace whale::fabric::verbs::mock {

// Carries out the sends of `pair` until one must wait for the peer.
void Transmit(Pair& pair);
// Does that for the queue pair that `pair` is connected to.
void LetPeerTransmit(const Pair& pair);
// Does that for the queue pairs of this queue whose packets were dropped.
void ResendDropped(uint32_t completion_queue);

// Moves `pair` to the state ERR, and flushes its requests.
void Break(Pair& pair);
// Flushes what Break has left for later.
void FlushLateReceives(uint32_t completion_queue);
void FailDevice(Device& device);

}  // namespace whale::fabric::verbs::mock

#endif  // WHALE_FABRIC_VERBS_MOCK_TRANSFER_H_
