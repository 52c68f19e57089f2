// Tells whether a cluster still has all that a client has seen of it.
//
// A cluster that is put back to a snapshot looks as if all its servers had
// restarted, and uses versions again. Only the starts of its new epochs show
// it: they lie below what the client has seen.
//
// Thread-safety: a pure function.
#ifndef WHALE_CLIENT_BASE_FOOTPRINT_H_
#define WHALE_CLIENT_BASE_FOOTPRINT_H_

#include <cstdint>
#include <vector>

#include "proto/control.pb.h"

namespace whale::client {

struct Footprint {
  proto::ClusterMap map;
  // By shard: all below it was committed, in the epoch of `map` or before.
  // 0: the client has seen nothing.
  std::vector<uint64_t> seen_lsns;
};

// A later value outweighs an earlier one.
enum class Continuity : uint8_t {
  kContinues,
  kUnknown,  // a later map will tell
  kEarlier,  // other processes serve in a known epoch: stale, or undone
  kUndone,
};

Continuity ContinuityOf(const Footprint& seen, const proto::ClusterMap& map);

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_FOOTPRINT_H_
