// How a server asks clients to spread their gets over the replicas
// (client/core/route/read_choice.h).
#ifndef WHALE_PROTO_LOAD_HINTS_H_
#define WHALE_PROTO_LOAD_HINTS_H_

#include <cstdint>

namespace whale::wire {

// In Hello::features of a client: it takes the hints below.
inline constexpr uint32_t kSpreadsGets = 1024;
// The same: no operation needs this connection, so the server may give the
// place to another client. A kShowTicket without the bit ends that.
inline constexpr uint32_t kIsSpare = 2048;

// In Reply::detail of a get: gets leave the server no idle turn.
inline constexpr uint32_t kBusyWithGets = uint32_t{1} << 29;
// The same: the server takes turns with other threads on its core. As a backup,
// it would only take time from them.
inline constexpr uint32_t kCoreIsCrowded = uint32_t{1} << 28;
// Clear them before ExpiresAtOf.
inline constexpr uint32_t kLoadHints = kBusyWithGets | kCoreIsCrowded;

}  // namespace whale::wire

#endif  // WHALE_PROTO_LOAD_HINTS_H_
