// What a guest needs of its volume. Tests bring one that fails at any step.
//
// Thread-safety: Read may be called beside all calls. Errors are final.
#ifndef WHALE_VOLUME_VM_STORE_H_
#define WHALE_VOLUME_VM_STORE_H_

#include <cstdint>
#include <span>
#include <string_view>

#include "absl/status/status.h"
#include "volume/vm/guest_memory.h"

namespace whale::vm {

class Store {
 public:
  virtual ~Store() = default;
  // As in whale/volume.h.
  virtual absl::Status Read(uint64_t offset, std::span<char> buffer) = 0;
  virtual absl::Status Write(uint64_t offset, std::string_view bytes) = 0;
  virtual absl::Status WriteInPlace(uint64_t offset,
                                    std::string_view bytes) = 0;
  virtual absl::Status Zero(uint64_t offset, uint64_t bytes) = 0;
  // For WriteInPlace. The memory must outlive this.
  virtual absl::Status Register(const GuestMemory&) { return absl::OkStatus(); }
  // From now on, calls do not wait for an unreachable cluster.
  virtual void Abandon() {}
  // Ends the transaction, and waits until it is durable.
  virtual absl::Status Commit() = 0;
};

}  // namespace whale::vm

#endif  // WHALE_VOLUME_VM_STORE_H_
