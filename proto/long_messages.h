// What clients and servers agree on where packets are costly: values in long
// messages, and a hint for clients that read at a backup.
//
// Either end may use a READ or WRITE instead at any time. A server without room
// for a long put refuses it with kResourceExhausted and Reason::kQueueFull.
#ifndef WHALE_PROTO_LONG_MESSAGES_H_
#define WHALE_PROTO_LONG_MESSAGES_H_

#include <cstddef>
#include <cstdint>

namespace whale::wire {

// In Hello::features of a client, and in the answer of a server that agrees.
inline constexpr uint32_t kTakesLongMessages = 16;

// Without that feature, clients put at most so much into a request.
inline constexpr size_t kMaxShortValueBytes = 4096;
inline constexpr size_t kMaxLongValueBytes = 40 * 1024;

// In Reply::detail of a get that succeeds, for clients with that feature: the
// backup needed a round trip to the primary. Clear it before ExpiresAtOf.
inline constexpr uint32_t kAskedPrimary = uint32_t{1} << 30;

}  // namespace whale::wire

#endif  // WHALE_PROTO_LONG_MESSAGES_H_
