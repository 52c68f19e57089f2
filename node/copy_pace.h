// The message by which copies yield to deliveries; see chain/copy_yield.h.
#ifndef WHALE_NODE_COPY_PACE_H_
#define WHALE_NODE_COPY_PACE_H_

#include <cstddef>
#include <span>

#include "common/ids.h"
#include "node/peers.h"
#include "node/read_message.h"
#include "node/runtime.h"
#include "proto/peer_messages.h"

namespace whale::node {

// At a source, for each request of a reader.
inline void TellCopyPace(Runtime* runtime, Peers* peers, ServerId reader) {
  if (!runtime->options.adapts_to_links) return;
  const Counters& counters = runtime->counters;
  const wire::CopyPace pace{
      .header = {.type = wire::PeerMessageType::kCopyPace},
      .sent_bytes_per_second = runtime->sent_rate.Measure(
          counters.delivered_bytes + counters.chain_bytes, runtime->now_ns)};
  if (pace.sent_bytes_per_second > 0 &&
      runtime->sent_rate.Queues(runtime->now_ns)) {
    peers->SendRepeated(reader, std::as_bytes(std::span(&pace, 1)));
  }
}

// Returns false if the message is another one.
inline bool TakeCopyPace(Runtime* runtime, ServerId source,
                         std::span<const std::byte> message) {
  wire::CopyPace pace{};
  if (!ReadMessage(message, &pace) ||
      pace.header.type != wire::PeerMessageType::kCopyPace) {
    return false;
  }
  runtime->copy_yields[source].OnTold(pace.sent_bytes_per_second,
                                      runtime->now_ns);
  return true;
}

}  // namespace whale::node

#endif  // WHALE_NODE_COPY_PACE_H_
