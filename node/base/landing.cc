#include "node/base/landing.h"

#include <sys/mman.h>

#include <algorithm>

#include "absl/status/status.h"
#include "common/status_macros.h"
#include "common/units.h"
#include "logstore/record.h"

namespace whale::node {
namespace {

constexpr size_t kPairBytes = 2 * logstore::kCellBytes;
// Pairs of cells: the commit cells, epoch cells, and the scratch.
constexpr size_t kCellsBytes = 8192;
static_assert((1 + Landing::kEpochSlots + 1) * kPairBytes <= kCellsBytes);
// Pinning takes milliseconds for each shard. A turn that is this long pins no
// more, so that the server renews its lease in between.
constexpr int64_t kMaxPinningTurnNs = 50'000'000;

}  // namespace

Landing::Landing(fabric::Fabric* fabric, const logstore::Geometry& geometry)
    : fabric_(fabric),
      hole_bytes_(RoundUp(
          std::min(logstore::kMaxRecordBytes, geometry.segment_bytes), 4096)),
      ring_slots_(geometry.ring_slots) {}

absl::StatusOr<std::unique_ptr<Landing>> Landing::Create(
    fabric::Fabric* fabric, const logstore::Geometry& geometry) {
  std::unique_ptr<Landing> landing(new Landing(fabric, geometry));
  const size_t staging_bytes = size_t{landing->ring_slots_} * 64;
  const size_t length_bytes = kCellsBytes +
                              (kHoleSlots + 1) * landing->hole_bytes_ +
                              logstore::kMaxBackups * staging_bytes;
  void* base = mmap(nullptr, length_bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (base == MAP_FAILED) {
    return absl::ResourceExhaustedError(
        "no memory for the buffers of a shard; check ulimit -v");
  }
  landing->base_ = static_cast<std::byte*>(base);
  landing->length_bytes_ = length_bytes;
  return landing;
}

std::string Landing::Pin(const Runtime& runtime) {
  if (region_.value != 0) return "";
  if (runtime.clock->NowNs() - runtime.now_ns > kMaxPinningTurnNs) {
    fabric_->Wake();
    return "the shard's buffers are registered after those of other shards";
  }
  const absl::StatusOr<fabric::RegionId> region =
      fabric_->Register({.base = base_, .length_bytes = length_bytes_}, {});
  if (!region.ok()) {
    return "the shard's buffers cannot be registered: " +
           std::string(region.status().message());
  }
  region_ = *region;
  return "";
}

void Landing::Unpin() {
  if (region_.value != 0 && fabric_->TryUnpin(region_)) {
    region_ = {};
    madvise(base_, length_bytes_, MADV_DONTNEED);
  }
  for (ForLearners& set : for_learners_) {
    if (set.region.value != 0 && fabric_->TryUnpin(set.region))
      set = ForLearners();
  }
}

Landing::~Landing() {
  for (const ForLearners& set : for_learners_) {
    if (set.region.value != 0) fabric_->Deregister(set.region);
  }
  if (region_.value != 0) fabric_->Deregister(region_);
  if (base_ != nullptr) munmap(base_, length_bytes_);
}

absl::StatusOr<std::span<std::byte>> Landing::BufferForLearner(size_t learner) {
  ForLearners& set = for_learners_[learner / kLearners];
  if (set.region.value == 0) {
    WHALE_ASSIGN_OR_RETURN(set.memory,
                           fabric::SharedMemory::Create(kLearners * hole_bytes_,
                                                        "whale-for-learners"));
    WHALE_ASSIGN_OR_RETURN(
        set.region,
        fabric_->Register(set.memory.memory(), {.remote_read = true}));
  }
  return set.memory.span().subspan(learner % kLearners * hole_bytes_,
                                   hole_bytes_);
}

fabric::Grant Landing::GrantToLearner(size_t learner,
                                      uint64_t length_bytes) const {
  return fabric_->MakeGrant(for_learners_[learner / kLearners].region,
                            learner % kLearners * hole_bytes_, length_bytes);
}

std::byte* Landing::epoch_cells(size_t slot) const {
  return base_ + (1 + slot) * kPairBytes;
}

std::byte* Landing::scratch() const { return base_ + kCellsBytes - kPairBytes; }

std::byte* Landing::hole(size_t slot) const {
  return base_ + kCellsBytes + slot * hole_bytes_;
}

metadata_mcast::MetadataStaging Landing::staging(size_t backup) const {
  return {.base = base_ + kCellsBytes + (kHoleSlots + 1) * hole_bytes_ +
                  backup * size_t{ring_slots_} * 64,
          .slots = ring_slots_};
}

}  // namespace whale::node
