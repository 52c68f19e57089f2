// Checks the stored records of a shard while the server runs, a piece at a time
// (docs/internals/reconfiguration.md, section 8, "Scrubbing").
//
// A server reads its disk only when it starts. Without scrubbing, corruption
// could collect in all replicas until they restart together. The scrubber
// checks each record in memory, then reads the record back from the disk. It
// writes a record again if only the disk's copy is corrupt.
//
// Thread-safety: none. Ownership: the pool outlives it. The log may be appended
// to, cleaned or freed between any two calls.
#ifndef WHALE_LOGSTORE_SCRUBBER_H_
#define WHALE_LOGSTORE_SCRUBBER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "common/ids.h"
#include "logstore/pool.h"
#include "pmem/domain.h"

namespace whale::logstore {

class Scrubber {
 public:
  // A piece has this many bytes, rounded up to whole records.
  static constexpr uint64_t kPieceBytes = 64 << 10;

  struct Progress {
    uint64_t checked_bytes = 0;
    uint64_t rewritten_records = 0;
    // A record is corrupt in memory. The pass ends with this.
    std::optional<Lsn> corrupt;
  };

  explicit Scrubber(Pool* pool) : pool_(pool) {}

  // Begins a pass over the shard's records below `applied`. REQUIRES: done().
  void Begin(ShardId shard, Lsn applied);
  bool done() const { return extents_.empty() && !piece_; }
  // Checks at most one piece in memory and one on the disk. Never waits.
  Progress Step();

 private:
  // Records at [begin, end) of a slot.
  struct Extent {
    uint32_t slot = 0;
    uint32_t retirements = 0;  // of the slot when the pass began
    uint64_t begin = 0;
    uint64_t end = 0;
  };
  // Records that are intact in memory and whose image is still to be checked.
  struct Piece {
    Extent extent;
    pmem::Ticket ticket = 0;  // with which the disk has them
    bool is_being_read = false;
  };

  bool IsRetired(const Extent& extent) const;
  std::span<const std::byte> MemoryOf(const Extent& extent) const;
  void CheckMemory(Progress* progress);
  void CheckImage(Progress* progress);
  // `image`: empty if the disk cannot read it.
  uint64_t Rewrite(std::span<const std::byte> memory,
                   std::span<const std::byte> image);

  Pool* const pool_;
  std::vector<Extent> extents_;  // still to check; the last one first
  std::optional<Piece> piece_;
};

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_SCRUBBER_H_
