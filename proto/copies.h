// How servers tell the copies of a client apart (protocol, section 9).
//
// Clients that resume from one memory snapshot have the same ticket, sessions
// and request numbers, and cannot know that they are copies. They differ only
// in the random bits that they draw afterwards.
#ifndef WHALE_PROTO_COPIES_H_
#define WHALE_PROTO_COPIES_H_

#include <cstdint>

namespace whale::wire {

// Request::request of a write has the request's number in its lower half. The
// upper half is its *stamp*: bits that the client has drawn after the write
// began, and repeats in each retry. Below cluster version 22, the stamp is 0.
constexpr uint64_t Stamped(uint32_t number, uint32_t stamp) {
  return uint64_t{stamp} << 32 | number;
}
constexpr uint32_t NumberOf(uint64_t request) {
  return static_cast<uint32_t>(request);
}
constexpr uint32_t StampOf(uint64_t request) {
  return static_cast<uint32_t>(request >> 32);
}

// Hello::from_incarnation of a client. The server closes the client's
// connections that have one of these ids. A hello with zeros therefore replaces
// the last such hello.
struct ConnectionIds {
  uint32_t own = 0;      // drawn for this connection
  uint32_t earlier = 0;  // of the last one on which it could send requests
};

// Sessions of one client number that may be open at a time in one shard. Each
// copy uses one, and those that it gave up end by their lease.
inline constexpr uint32_t kMaxSessionsOfNumber = 4096;

}  // namespace whale::wire

#endif  // WHALE_PROTO_COPIES_H_
