// A message that fills a packet, to find paths that drop only large packets.
//
// It is a padded wake-up for no shard, which the peer ignores. Requests
// take effect in order, so any later completion shows that it has arrived.
//
// Thread-safety: as the fabric.
#ifndef WHALE_NODE_HEALTH_LARGE_PROBE_H_
#define WHALE_NODE_HEALTH_LARGE_PROBE_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "fabric/fabric.h"
#include "proto/peer_messages.h"

namespace whale::node {

// The largest MTU of RDMA, and more than an Ethernet frame that is not jumbo.
inline constexpr size_t kLargeProbeBytes = 4096;
inline constexpr uint16_t kLargeProbeShard = UINT16_MAX;

// `spreads`: the receiver shall test its own links, too. Does nothing if the
// connection takes no message now.
inline void SendLargeProbe(fabric::Fabric* fabric,
                           fabric::ConnectionId connection, bool spreads) {
  std::byte* const message = fabric->BeginMessage(connection, kLargeProbeBytes);
  if (message == nullptr) return;
  const wire::PeerHeader header{.type = wire::PeerMessageType::kWake,
                                .shard = kLargeProbeShard,
                                .count = spreads ? 1U : 0U};
  std::memset(message, 0, kLargeProbeBytes);
  std::memcpy(message, &header, sizeof(header));
  fabric->EndMessage(connection, kLargeProbeBytes);
}

// Returns false for any other message.
inline bool ReadLargeProbe(std::span<const std::byte> message, bool* spreads) {
  if (message.size() != kLargeProbeBytes) return false;
  wire::PeerHeader header{};
  std::memcpy(&header, message.data(), sizeof(header));
  *spreads = header.count != 0;
  return header.type == wire::PeerMessageType::kWake &&
         header.shard == kLargeProbeShard;
}

}  // namespace whale::node

#endif  // WHALE_NODE_HEALTH_LARGE_PROBE_H_
