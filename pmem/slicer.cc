#include "pmem/slicer.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "common/check.h"

namespace whale::pmem {

Slicer::Slicer(const SliceLimits& limits)
    : limits_(limits), slice_bytes_(4 * limits.min_bytes) {
  WHALE_CHECK(std::has_single_bit(limits.min_bytes) && limits.max_ns > 0);
}

const BlockGroup& Slicer::Next(const BlockGroup& group, uint64_t done_bytes) {
  const uint64_t total_bytes = group.bytes.size();
  // NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): see the header
  if (done_bytes == 0 && total_bytes <= slice_bytes_) return group;
  WHALE_CHECK(done_bytes < total_bytes);
  const uint64_t end = std::min(done_bytes + slice_bytes_, total_bytes);
  slice_.bytes.resize(end - done_bytes);
  std::memcpy(slice_.bytes.data(), &group.bytes[done_bytes], end - done_bytes);
  slice_.runs.clear();
  uint64_t run_begin = 0;  // in the group's bytes
  for (const BlockGroup::Run& run : group.runs) {
    const uint64_t from = std::max(run_begin, done_bytes);
    const uint64_t to = std::min(run_begin + run.length_bytes, end);
    if (from < to)
      slice_.runs.push_back({run.offset_bytes + (from - run_begin), to - from});
    run_begin += run.length_bytes;
    if (run_begin >= end) break;
  }
  return slice_;
}

void Slicer::OnSynced(uint64_t bytes, int64_t ns) {
  EstimateLatency({bytes, ns});
  const int64_t transfer_ns = ns - latency_ns_;
  if (bytes >= slice_bytes_ && transfer_ns < limits_.max_ns / 2) {
    slice_bytes_ *= 2;
    return;
  }
  // If a small sync has stalled, that says nothing about the disk's bandwidth.
  if (transfer_ns <= limits_.max_ns || bytes <= limits_.min_bytes) return;
  const auto parts = static_cast<uint64_t>(transfer_ns / limits_.max_ns) + 1;
  slice_bytes_ = std::max(std::bit_floor(bytes / parts), limits_.min_bytes);
}

// Two syncs of clearly different sizes tell latency from bandwidth. Each change
// of the slices gives such a pair, so a wrong estimate lasts for one step.
void Slicer::EstimateLatency(const Sync& sync) {
  WHALE_CHECK(sync.bytes > 0 && sync.ns >= 0);
  const Sync last = std::exchange(last_, sync);
  const auto [small, large] = std::ranges::minmax(last, sync, {}, &Sync::bytes);
  if (large.bytes >= 2 * small.bytes) {
    const double ns_per_byte = static_cast<double>(large.ns - small.ns) /
                               static_cast<double>(large.bytes - small.bytes);
    latency_ns_ =
        small.ns -
        static_cast<int64_t>(ns_per_byte * static_cast<double>(small.bytes));
  }
  latency_ns_ = std::clamp<int64_t>(latency_ns_, 0, std::min(last.ns, sync.ns));
}

}  // namespace whale::pmem
