#include "chain/flight_bound.h"

#include <algorithm>

namespace whale::chain {
namespace {

// Keeps samples off the path of most writes.
constexpr int64_t kMinSampleGapNs = 500'000;

}  // namespace

int64_t FlightBound::allowed_ns() const {
  return std::max(kMinAllowedNs, path_.gain * lone_ns());
}

void FlightBound::Time(uint64_t end, uint64_t in_flight_bytes, bool is_lone,
                       int64_t now_ns) {
  timed_end_ = end;
  timed_bytes_ = in_flight_bytes;
  timed_since_ns_ = now_ns;
  timed_is_lone_ = is_lone;
  due_ns_ = INT64_MAX;
}

bool FlightBound::IsStale() const {
  return bytes_ <= 4 * kMinQueueBytes &&
         2 * last_.took_ns > 5 * std::max(allowed_ns(), lone_took_ns_);
}

void FlightBound::TakeSample(int64_t now_ns) {
  const int64_t took_ns = std::max<int64_t>(now_ns - timed_since_ns_, 1);
  timed_end_ = UINT64_MAX;
  due_ns_ = timed_since_ns_ + kMinSampleGapNs;
  if (timed_is_lone_) {
    TakeLone(took_ns);
    lone_at_ns_ = now_ns;
  } else {
    Adjust(took_ns);
  }
  last_ = {.bytes = timed_bytes_, .took_ns = took_ns, .done_at_ns = now_ns};
}

// Most of a large record's own time on the link is left out. The rest lets a
// bound of two records grow.
void FlightBound::TakeLone(int64_t took_ns) {
  int64_t on_link_ns = 0;
  // Only a sample that has queued tells the link's rate.
  if (last_.bytes > std::max(timed_bytes_, kMinQueueBytes) &&
      2 * last_.took_ns > 3 * took_ns && !path_.varies) {
    const double part =
        static_cast<double>(timed_bytes_) / static_cast<double>(last_.bytes);
    on_link_ns = std::min(
        took_ns,
        static_cast<int64_t>(part * static_cast<double>(last_.took_ns)));
  }
  const int64_t hop_ns =
      std::max<int64_t>((took_ns - on_link_ns * 3 / 4) / hops_, 1);
  if (hop_ns_ == 0 || (hop_ns < hop_ns_ && !path_.varies)) {
    hop_ns_ = hop_ns;
  } else {
    hop_ns_ += (hop_ns - hop_ns_) / (IsStale() ? 2 : path_.varies ? 4 : 16);
  }
  lone_took_ns_ = took_ns;
}

// One sample at most doubles or halves what was in flight, so that a single
// pause of a process does little harm.
void FlightBound::Adjust(int64_t took_ns) {
  const double factor = std::clamp(
      static_cast<double>(allowed_ns()) / static_cast<double>(took_ns), 0.5,
      2.0);
  const auto wanted =
      static_cast<uint64_t>(static_cast<double>(timed_bytes_) * factor);
  if (factor >= 1) {
    bytes_ = std::min(std::max(bytes_, wanted), kMaxBytes);
  } else if (timed_bytes_ >= kMinQueueBytes) {
    bytes_ = std::min(bytes_, wanted);
  }
}

}  // namespace whale::chain
