// Frames that two tcp fabrics exchange: a header, and for some kinds a payload
// of `length_bytes`. All numbers are little-endian.
//
// Both ends count the requests of a connection, so an answer names a request by
// its number. An answer to request n also says that all requests before n are
// done.
#ifndef WHALE_FABRIC_TCP_FRAMES_H_
#define WHALE_FABRIC_TCP_FRAMES_H_

#include <cstddef>
#include <cstdint>

#include "fabric/fabric.h"

namespace whale::fabric::tcp {

enum class FrameKind : uint8_t {
  // The first frame of each direction. The payload is Setup and the hello, or
  // the reason of the refusal.
  kHello = 1,
  kAccept = 2,
  kReject = 3,
  // Requests, which are counted. kWrite* have a payload.
  kWrite = 4,
  kWriteWithImm = 5,
  kRead = 6,
  kFlush = 8,
  // A message, not counted.
  kMessage = 9,
  // Answers to request `number`.
  kDone = 10,
  kData = 11,     // the next bytes that a READ asked for
  kRefused = 13,  // for lack of rights; the connection ends
  // A request with a payload, to a peer that has accepted a sender.
  kAppend = 14,
  // A kDone for the opposite connection, whose name is in `key`.
  kRider = 15,
};

// The peer waits for an answer to this request.
inline constexpr uint8_t kAsksForAnswer = 1;
// The sender trusts the receiver (Fabric::TrustPeer).
inline constexpr uint8_t kSenderTrusts = 2;

struct FrameHeader {
  FrameKind kind = FrameKind::kDone;
  uint8_t flags = 0;
  uint16_t reserved = 0;
  uint32_t length_bytes = 0;
  uint32_t number = 0;
  uint32_t immediate = 0;
  uint64_t key = 0;
  uint64_t address = 0;
};
static_assert(sizeof(FrameHeader) == 32);

// "whaletcp" and the version of these frames.
inline constexpr uint64_t kSetupMagic = 0x7063'7465'6c61'6877;
inline constexpr uint32_t kSetupVersion = 1;

struct Setup {
  uint64_t magic = kSetupMagic;
  uint32_t version = kSetupVersion;
  // WRITEs into the sender's memory need a flush to be durable.
  uint32_t needs_flush = 0;
};
static_assert(sizeof(Setup) == 16);

inline constexpr size_t kMostGreetingBytes = sizeof(Setup) + kMaxHelloBytes;

// Requests that a peer may have posted and not seen answered.
inline constexpr uint32_t kMostRequestsAtOnce = 4096;

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_FRAMES_H_
