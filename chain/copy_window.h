// How many bytes a copy has in flight: twice what its link carries in a round
// trip. On a LAN that is the minimum, so writes wait behind little of a copy.
//
// Thread-safety: none.
#ifndef WHALE_CHAIN_COPY_WINDOW_H_
#define WHALE_CHAIN_COPY_WINDOW_H_

#include <algorithm>
#include <cstdint>

#include "common/units.h"

namespace whale::chain {

class CopyWindow {
 public:
  static constexpr uint64_t kMinBytes = 128 * kKiB;
  static constexpr uint64_t kMaxBytes = 16 * kMiB;
  // Shorter round trips are mostly waits for a CPU.
  static constexpr int64_t kMinRoundTripNs = 500'000;

  struct Sample {
    uint64_t in_flight_bytes = 0;  // when the READ was posted, with its own
    int64_t took_ns = 0;
    int64_t round_trip_ns = 0;      // without queues
    uint64_t bytes_per_second = 0;  // the limit of the copy; 0: it has none
  };

  uint64_t bytes() const { return bytes_; }

  void OnRead(const Sample& sample) {
    if (sample.round_trip_ns < kMinRoundTripNs) {
      bytes_ = kMinBytes;
      return;
    }
    const auto twice_ns = static_cast<double>(2 * sample.round_trip_ns);
    const auto took_ns =
        static_cast<double>(std::max(sample.took_ns, sample.round_trip_ns));
    double wanted =
        static_cast<double>(sample.in_flight_bytes) * twice_ns / took_ns;
    // A prompt READ shows no limit, however little was in flight.
    if (took_ns < twice_ns)
      wanted = std::max(wanted, static_cast<double>(bytes_));
    if (sample.bytes_per_second != 0) {
      wanted = std::min(wanted, static_cast<double>(sample.bytes_per_second) *
                                    twice_ns / 1e9);
    }
    bytes_ = std::clamp(static_cast<uint64_t>(wanted), kMinBytes, kMaxBytes);
  }

 private:
  uint64_t bytes_ = kMinBytes;
};

}  // namespace whale::chain

#endif  // WHALE_CHAIN_COPY_WINDOW_H_
