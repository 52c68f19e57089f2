// The median of the times measured in the last five seconds, and the lowest
// such median so far. One long stall does not move it. Their mean is there for
// faults that hit fewer than half of the samples.
//
// Thread-safety: none. Allocates nothing.
#ifndef WHALE_NODE_HEALTH_RECENT_MEDIAN_H_
#define WHALE_NODE_HEALTH_RECENT_MEDIAN_H_

#include <array>
#include <cstddef>
#include <cstdint>

namespace whale::node {

class RecentMedian {
 public:
  static constexpr int64_t kWindowNs = 5'000'000'000;

  // At most about twelve times a second; else the window is shorter.
  void Add(int64_t time_ns, int64_t now_ns);
  // Makes the median the best once it has been slow beside that for `for_ns`.
  // Call it regularly.
  void AdoptAfter(int64_t for_ns, int64_t now_ns);

  // Both are at least 1, or 0 if there are too few samples to tell.
  uint64_t MedianUs(int64_t now_ns) const;
  uint64_t best_us() const { return best_us_; }
  // Stalls count only if they recur: the largest sample is left out, and the
  // result is at most three times the mean of the calmer half of the window.
  // At least 1, or 0 if there are too few samples to tell.
  uint64_t MeanUs(int64_t now_ns) const;

 private:
  struct Sample {
    int64_t time_ns = 0;
    int64_t at_ns = 0;
  };
  struct Summary {
    size_t count = 0;
    int64_t span_ns = 0;  // since the oldest sample
    int64_t sum_ns = 0;
    uint64_t median_us = 0;
  };
  static constexpr size_t kMaxSamples = 64;

  Summary Summarize(int64_t now_ns) const;

  std::array<Sample, kMaxSamples> samples_;  // a ring
  size_t added_ = 0;
  uint64_t best_us_ = 0;
  int64_t normal_at_ns_ = 0;  // when the median was last not slow
};

}  // namespace whale::node

#endif  // WHALE_NODE_HEALTH_RECENT_MEDIAN_H_
