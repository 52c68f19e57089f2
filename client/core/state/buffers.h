// The client's registered memory. It holds large values while servers READ or
// WRITE them, and is allocated with the first large value.
//
// A range counts its users: the operation, and each attempt whose server may
// still access the range. The last user frees it. An attempt stops using it
// after its reply, or after Revoke of its connection. So no server ever
// accesses a range that is used for something else.
//
// Revoke may fail to fence a server (Revocation::kMoveMemory). Then the arena
// that contains the range is retired, and a new one replaces it.
//
// Thread-safety: none. Ownership: the fabric outlives it.
#ifndef WHALE_CLIENT_CORE_STATE_BUFFERS_H_
#define WHALE_CLIENT_CORE_STATE_BUFFERS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "fabric/fabric.h"
#include "proto/wire.h"

namespace whale::client {

struct BufferArena;
struct BufferShare;

struct BufferRange {
  BufferArena* arena = nullptr;
  uint64_t offset = 0;  // in the registered region
  uint64_t length_bytes = 0;
  uint32_t references = 0;
  BufferShare* share = nullptr;
};

class ClientBuffer {
 public:
  ClientBuffer(fabric::Fabric* fabric, uint64_t capacity_bytes);
  ~ClientBuffer();

  uint64_t capacity_bytes() const { return capacity_bytes_; }

  // Returns a range of `length_bytes` with one user, or nullptr if there is no
  // room now. `status()` tells errors of creating and registering the memory.
  // REQUIRES: 0 < length_bytes <= capacity_bytes().
  BufferRange* Allocate(uint64_t length_bytes);
  const absl::Status& status() const { return status_; }

  // Length of the longest range that Allocate could return now.
  uint64_t LargestFreeBytes() const;

  void Hold(BufferRange* range) { ++range->references; }
  // Does nothing if `range` is nullptr.
  void Release(BufferRange* range);
  // Retires the arena of `range`, because a server may write to it at any time.
  void Condemn(BufferRange* range);

  std::byte* Data(const BufferRange& range) const;
  wire::BufferGrant MakeGrant(const BufferRange& range, uint64_t length_bytes,
                              uint64_t offset = 0) const;

 private:
  bool AddArena();

  fabric::Fabric* const fabric_;
  const uint64_t capacity_bytes_;
  absl::Status status_;
  std::vector<std::unique_ptr<BufferArena>> arenas_;  // the last one is in use
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_BUFFERS_H_
