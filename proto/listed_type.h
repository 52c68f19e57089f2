// What a page of a list tells about the type of each value.
//
// It fits into ListedKey::flags, so it takes no space and needs no request.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_LISTED_TYPE_H_
#define WHALE_PROTO_LISTED_TYPE_H_

#include <cstdint>
#include <string_view>

#include "proto/wire.h"

namespace whale::wire {

// The value is not typed. A gateway of release 0.21.0 asks for the head of a
// key that has neither this flag nor kListedTyped.
inline constexpr uint16_t kListedPlain = 8;

// Of a typed value. The high byte is its first byte (see CollectionType), or 0.
constexpr uint16_t TypedFlagsOf(std::string_view value) {
  const uint8_t first = value.empty() ? 0 : static_cast<uint8_t>(value.front());
  return static_cast<uint16_t>(kListedTyped | first << 8);
}
constexpr char FirstByteOf(const ListedKey& listed) {
  return static_cast<char>(listed.flags >> 8);
}

}  // namespace whale::wire

#endif  // WHALE_PROTO_LISTED_TYPE_H_
