// Decides what replies to gets say of the server's load (proto/load_hints.h).
//
// Thread-safety: none.
#ifndef WHALE_NODE_BASE_LOAD_HINT_H_
#define WHALE_NODE_BASE_LOAD_HINT_H_

#include <cstdint>

#include "node/base/options.h"
#include "proto/load_hints.h"

namespace whale::node {

class LoadHint {
 public:
  // A turn has found no event.
  void OnIdle() { gets_ = 0; }
  // A turn is about to serve `count` requests. `busy_gets`: see ServerOptions.
  void OnGets(uint64_t count, uint64_t busy_gets, CoreUse core) {
    // A worker that shares its core finds requests whenever it gets the core.
    if (core != CoreUse::kOwn) {
      bits_ = core == CoreUse::kCrowded ? wire::kCoreIsCrowded : 0;
      return;
    }
    bits_ = gets_ >= busy_gets ? wire::kBusyWithGets : 0;
    gets_ += count;
  }
  uint32_t bits() const { return bits_; }

 private:
  uint64_t gets_ = 0;  // since the last idle turn
  uint32_t bits_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_LOAD_HINT_H_
