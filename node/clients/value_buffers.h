// Registered memory of a server for values that do not fit into a message,
// while they are on their way from a client or to one.
//
// Two bounds, in bytes: one for all clients together, and for each client a
// quarter of that, so that one client cannot take all of it. At both bounds
// there is room for at least one value of any length.
//
// Thread-safety: none. Memory is taken from the machine when it is first used.
#ifndef WHALE_NODE_CLIENTS_VALUE_BUFFERS_H_
#define WHALE_NODE_CLIENTS_VALUE_BUFFERS_H_

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/container/flat_hash_map.h"
#include "absl/status/statusor.h"
#include "common/range_allocator.h"
#include "fabric/fabric.h"
#include "fabric/shared_memory.h"

namespace whale::node {

class ValueBuffers {
 public:
  // `most_bytes`: of all buffers together. `largest_bytes`: of one value.
  // Errors: kResourceExhausted (address space); as Fabric::Register.
  static absl::StatusOr<std::unique_ptr<ValueBuffers>> Create(
      fabric::Fabric* fabric, uint64_t most_bytes, uint64_t largest_bytes);
  // REQUIRES: all buffers have been given back.
  ~ValueBuffers();
  ValueBuffers(const ValueBuffers&) = delete;
  ValueBuffers& operator=(const ValueBuffers&) = delete;

  // Returns true if the client's own bound permits another buffer.
  bool MayTake(fabric::ConnectionId client, uint64_t length_bytes) const;
  // Returns a buffer that is free again when the last copy of the pointer is
  // gone; nullptr at either bound, or if no free range is that long.
  std::shared_ptr<std::byte> Take(fabric::ConnectionId client,
                                  uint64_t length_bytes);
  uint64_t TakenBy(fabric::ConnectionId client) const;
  uint64_t taken_bytes() const { return all_taken_bytes_; }
  // Returns room for small READs whose bytes nobody looks at. Any number of
  // them may use it at a time.
  std::shared_ptr<std::byte> scratch() const;

 private:
  ValueBuffers(fabric::Fabric* fabric, fabric::SharedMemory memory,
               uint64_t most_per_client_bytes);
  void GiveBack(fabric::ConnectionId client, uint64_t offset,
                uint64_t length_bytes);

  fabric::Fabric* const fabric_;
  const fabric::SharedMemory memory_;
  const uint64_t most_per_client_bytes_;
  fabric::RegionId region_;
  RangeAllocator ranges_;
  uint64_t all_taken_bytes_ = 0;
  absl::flat_hash_map<fabric::ConnectionId, uint64_t> taken_bytes_;  // never 0
};

}  // namespace whale::node

#endif  // WHALE_NODE_CLIENTS_VALUE_BUFFERS_H_
