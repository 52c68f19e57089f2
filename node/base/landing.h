// Registered memory of one shard that is not in the pool: where READs land, and
// where metadata records lie while they are sent.
//
// A NIC pins all of it, so it is registered only while the server holds the
// shard. The addresses stay while the server lives, because work of an ended
// epoch may still be in flight.
#ifndef WHALE_NODE_BASE_LANDING_H_
#define WHALE_NODE_BASE_LANDING_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "fabric/fabric.h"
#include "fabric/shared_memory.h"
#include "logstore/pool.h"
#include "metadata_mcast/delivery_sender.h"
#include "node/base/runtime.h"

namespace whale::node {

class Landing {
 public:
  // Values still to come that can be fetched at a time.
  static constexpr size_t kHoleSlots = 4;

  // Takes address space only. Errors: kResourceExhausted.
  static absl::StatusOr<std::unique_ptr<Landing>> Create(
      fabric::Fabric* fabric, const logstore::Geometry& geometry);
  ~Landing();
  Landing(const Landing&) = delete;
  Landing& operator=(const Landing&) = delete;

  // Registers the memory, unless it is registered. Call this before a role
  // begins. Returns why it must be called again, for the operator; else an
  // empty text.
  std::string Pin(const Runtime& runtime);
  // Gives pinned memory back. Does nothing while work in flight uses it, so
  // call it again. REQUIRES: the shard has no role.
  void Unpin();

  // READs of epoch cells that can be in flight: two for each other member.
  static constexpr size_t kEpochSlots = 2 * logstore::kMaxBackups;

  // A pair of cells each.
  std::byte* commit_cells() const { return base_; }
  std::byte* epoch_cells(size_t slot) const;
  // For READs whose answer nobody looks at: one cell.
  std::byte* scratch() const;
  // Room for one record, hole_bytes().
  std::byte* hole(size_t slot) const;
  uint64_t hole_bytes() const { return hole_bytes_; }
  // The same, for a value that comes back to the primary.
  std::byte* refill() const { return hole(kHoleSlots); }
  metadata_mcast::MetadataStaging staging(size_t backup) const;

  // Memory that learners READ: room for one record for each of kLearners. The
  // numbers from kLearners on are their second buffers. Each of the two sets is
  // made when it is first asked for. Errors: as Fabric::Register.
  static constexpr size_t kLearners = 4;
  absl::StatusOr<std::span<std::byte>> BufferForLearner(size_t learner);
  // The right to READ the first `length_bytes` of that.
  fabric::Grant GrantToLearner(size_t learner, uint64_t length_bytes) const;

 private:
  Landing(fabric::Fabric* fabric, const logstore::Geometry& geometry);

  fabric::Fabric* const fabric_;
  const uint64_t hole_bytes_;
  const uint32_t ring_slots_;
  std::byte* base_ = nullptr;
  size_t length_bytes_ = 0;
  fabric::RegionId region_;
  struct ForLearners {
    fabric::SharedMemory memory;
    fabric::RegionId region;
  };
  std::array<ForLearners, 2> for_learners_;
};

}  // namespace whale::node

#endif  // WHALE_NODE_BASE_LANDING_H_
