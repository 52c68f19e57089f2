// Turns a simulated client's puts into puts of pieces from registered memory.
//
// It overwrites that memory as soon as a put has ended. So the checkers find a
// server that reads it later.
//
// Thread-safety: none. Ownership: outlives the core, which reads its memory.
#ifndef WHALE_SIM_PIECE_PUTS_H_
#define WHALE_SIM_PIECE_PUTS_H_

#include <cstdint>
#include <string>

#include "absl/functional/any_invocable.h"
#include "client/core/core.h"
#include "common/prng.h"
#include "common/range_allocator.h"

namespace whale::sim {

class PiecePuts {
 public:
  PiecePuts(client::Core* core, uint64_t seed) : core_(core), random_(seed) {}

  // Other operations, and puts that find no space, are submitted unchanged.
  void Submit(const client::Operation& operation,
              absl::AnyInvocable<void(client::OperationResult)> done);

 private:
  static constexpr uint64_t kMemoryBytes = 1 << 20;

  // Returns false until the client has a map.
  bool Register();

  client::Core* const core_;
  Prng random_;
  std::string memory_ = std::string(kMemoryBytes, '\0');
  RangeAllocator ranges_{kMemoryBytes};
  bool is_registered_ = false;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_PIECE_PUTS_H_
