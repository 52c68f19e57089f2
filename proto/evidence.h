// Thresholds on which servers and the coordinator agree, for the evidence in
// reports (control/core/health/README.md).
#ifndef WHALE_PROTO_EVIDENCE_H_
#define WHALE_PROTO_EVIDENCE_H_

#include <algorithm>
#include <cstdint>

namespace whale {

// Data that is unacknowledged for so long is reported at once, and again with
// each step, up to the max.
inline constexpr uint64_t kUnacknowledgedWarningUs = 200'000;
inline constexpr uint64_t kUnacknowledgedStepUs = 50'000;
inline constexpr uint64_t kMaxUnacknowledgedUs = 2'000'000;

// A time is slow only if it is at least this, and this many times the usual
// one.
inline constexpr uint64_t kSlowUs = 20'000;
inline constexpr uint64_t kSlowFactor = 10;

// `usual_us` 0: not known.
constexpr bool IsSlowBeside(uint64_t time_us, uint64_t usual_us) {
  return usual_us != 0 && time_us >= kSlowUs &&
         time_us / kSlowFactor >= usual_us;
}

// A disk that finishes no write for so long hangs. Healthy disks take longer
// than the shortest leases now and then.
constexpr uint64_t HungAfterUs(uint64_t lease_us) {
  return std::max<uint64_t>(lease_us, 500'000);
}

}  // namespace whale

#endif  // WHALE_PROTO_EVIDENCE_H_
