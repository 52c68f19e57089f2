// Says from where on the holders of a token may read a shard's log
// (control/core/view/known_tokens.h).
//
// Thread-safety: a pure function.
#ifndef WHALE_PROTO_LOG_FLOORS_H_
#define WHALE_PROTO_LOG_FLOORS_H_

#include <cstdint>
#include <optional>

#include "proto/stored.pb.h"

namespace whale::proto {

// Returns 0 if no floor is for `generation`, whose tokens are then older than
// the shard. Returns nullopt while its floor is not known.
inline std::optional<uint64_t> FloorOf(
    const google::protobuf::RepeatedPtrField<LogFloor>& floors,
    uint32_t generation) {
  for (auto floor = floors.rbegin(); floor != floors.rend(); ++floor) {
    if (floor->first_generation() <= generation &&
        generation <= floor->last_generation()) {
      return floor->is_pending() ? std::nullopt : std::optional(floor->lsn());
    }
  }
  return 0;
}

}  // namespace whale::proto

#endif  // WHALE_PROTO_LOG_FLOORS_H_
