// The cluster's time on one server: what keys expire by
// (node/README.md, section 14).
//
// Milliseconds since 2025 began (UTC). The coordinator tells its time again and
// again. In between, and where the coordinator's clock is suddenly another one,
// this clock follows the machine's own, which also runs while the machine
// sleeps: a correction only makes it run 2 % faster or slower. So a
// coordinator with a wrong clock does not make keys of running servers expire.
// A server that starts takes the time of the running servers, for the same
// reason.
//
// Thread-safety: none. Once it is in use, it jumps only by ClockBounds.
#ifndef WHALE_COMMON_CLUSTER_CLOCK_H_
#define WHALE_COMMON_CLUSTER_CLOCK_H_

#include <algorithm>
#include <cstdint>
#include <cstdlib>

namespace whale {

// The beginning of 2025, in Unix time.
inline constexpr int64_t kClusterTimeBeginsMs = 1'735'689'600'000;

// Returns the Unix time at which a key expires. `shard_ms`: the clock of its
// shard at `unix_ms`; 0 if unknown. That clock differs from the time of day
// after a coordinator's clock has jumped.
inline int64_t ExpiryAsUnixMs(uint64_t expiry_ms, uint64_t shard_ms,
                              int64_t unix_ms) {
  // A smaller difference may be the age of `shard_ms`.
  constexpr int64_t kMinJumpMs = 5000;
  const int64_t ahead_ms =
      kClusterTimeBeginsMs + static_cast<int64_t>(shard_ms) - unix_ms;
  const bool has_jumped = shard_ms != 0 && std::abs(ahead_ms) >= kMinJumpMs;
  return kClusterTimeBeginsMs + static_cast<int64_t>(expiry_ms) -
         (has_jumped ? ahead_ms : 0);
}

// Keeps a clock with those of the other servers; as proto::ClockBounds.
struct ClockBounds {
  bool must_not_gain = false;
  bool must_not_lose = false;
  uint64_t min_ms = 0;
  uint64_t max_ms = 0;
};

class ClusterClock {
 public:
  // `told_ms`: the coordinator's time, which is a moment old. `now_ns`: of the
  // machine's clock. `servers_ms`: the time of the running servers, or 0.
  void OnTold(uint64_t told_ms, int64_t now_ns, uint64_t servers_ms = 0,
              const ClockBounds& bounds = {});

  // Keys expire by this clock from now on, so it must not jump any more.
  void Use() { is_in_use_ = is_set(); }
  bool is_in_use() const { return is_in_use_; }

  // Returns false until the coordinator has told its time.
  bool is_set() const { return corrected_at_ns_ != INT64_MIN; }
  // REQUIRES: is_set().
  uint64_t NowMs(int64_t now_ns) const {
    return static_cast<uint64_t>((now_ns + AheadNs(now_ns)) / kNsPerMs);
  }
  // The coordinator's time, without smoothing. REQUIRES: is_set().
  int64_t ToldMs(int64_t now_ns) const {
    return (now_ns + told_ahead_ns_) / kNsPerMs;
  }

 private:
  static constexpr int64_t kNsPerMs = 1'000'000;
  // 2 %. While a time service slews the machine faster, this clock falls out of
  // step.
  static constexpr int64_t kSlewDivisor = 50;

  int64_t AheadNs(int64_t now_ns) const {
    // A turn may have read the machine's clock before the directive came.
    const int64_t max_ns =
        std::max<int64_t>(now_ns - corrected_at_ns_, 0) / kSlewDivisor;
    return ahead_ns_ + std::clamp(slew_ns_, -max_ns, max_ns);
  }
  void JumpInto(const ClockBounds& bounds, int64_t now_ns);

  int64_t ahead_ns_ = 0;  // of the machine's clock, at `corrected_at_ns_`
  int64_t slew_ns_ = 0;   // is added gradually from then on
  int64_t told_ahead_ns_ = 0;
  bool is_in_use_ = false;
  int64_t corrected_at_ns_ = INT64_MIN;
};

}  // namespace whale

#endif  // WHALE_COMMON_CLUSTER_CLOCK_H_
