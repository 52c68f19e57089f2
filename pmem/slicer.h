// Divides the large groups of a disk into slices, which are synced one by one.
//
// A disk that commits may pass collects groups of many MiB. If each took one
// sync, a throttled disk would give the health rules too few samples, and a
// working one would look hung. The blocks of a group may reach the disk in any
// order, so recovery need not know of slices.
//
// Pure. Thread-safety: none.
#ifndef WHALE_PMEM_SLICER_H_
#define WHALE_PMEM_SLICER_H_

#include <cstdint>

#include "pmem/domain.h"
#include "pmem/unwritten_blocks.h"

namespace whale::pmem {

struct SliceLimits {
  // A power of two, and at least one block.
  uint64_t min_bytes = PersistenceDomain::Syncs::kUsualGroupBytes;
  // Slices grow or shrink until their bytes take from half of this to all of
  // it. So a fast disk hardly ever gets an additional sync. The time that even
  // the smallest sync takes does not count, since more slices only multiply it.
  int64_t max_ns = 200'000'000;
};

class Slicer {
 public:
  explicit Slicer(const SliceLimits& limits = {});

  uint64_t slice_bytes() const { return slice_bytes_; }
  // Returns the slice of `group` that follows its first `done_bytes`, or
  // `group` itself if that is small. Valid until the next call.
  const BlockGroup& Next(const BlockGroup& group, uint64_t done_bytes);
  // A slice of `bytes` has been written and synced within `ns`.
  void OnSynced(uint64_t bytes, int64_t ns);

 private:
  struct Sync {
    uint64_t bytes = 0;
    int64_t ns = 0;
  };

  void EstimateLatency(const Sync& sync);

  const SliceLimits limits_;
  uint64_t slice_bytes_;
  Sync last_;
  int64_t latency_ns_ = 0;  // the part of a sync that its size does not explain
  BlockGroup slice_;
};

}  // namespace whale::pmem

#endif  // WHALE_PMEM_SLICER_H_
