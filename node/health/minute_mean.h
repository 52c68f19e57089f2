// The mean of the times measured in the last minute. Over five seconds, one of
// several equal disks or CPUs often stalls more than the others by chance.
//
// Thread-safety: none. Allocates nothing.
#ifndef WHALE_NODE_HEALTH_MINUTE_MEAN_H_
#define WHALE_NODE_HEALTH_MINUTE_MEAN_H_

#include <algorithm>
#include <array>
#include <cstdint>

#include "common/check.h"

namespace whale::node {

class MinuteMean {
 public:
  void Add(int64_t time_ns, int64_t now_ns) {
    WHALE_CHECK(now_ns >= 0);
    const int64_t number = now_ns / kPartNs;
    Part& part = parts_[number % kParts];
    if (part.number != number) part = {.number = number};
    part.sum_ns += time_ns;
    ++part.count;
  }

  // Parts of the minute without a sample count as 0, so the first stalls after
  // a start or an idle time do not pass for a whole minute of them. At least 1,
  // or 0 if there is no sample.
  uint64_t Us(int64_t now_ns) const {
    int64_t sum_ns = 0;
    int64_t count = 0;
    int64_t filled = 0;
    for (const Part& part : parts_) {
      if (part.count == 0 || part.number <= now_ns / kPartNs - kParts) continue;
      sum_ns += part.sum_ns;
      count += part.count;
      ++filled;
    }
    if (count == 0) return 0;
    return static_cast<uint64_t>(
        std::max<int64_t>(sum_ns / count * filled / kParts / 1000, 1));
  }

 private:
  static constexpr int64_t kParts = 12;
  static constexpr int64_t kPartNs = 5'000'000'000;
  struct Part {
    int64_t number = 0;
    int64_t sum_ns = 0;
    int64_t count = 0;
  };

  std::array<Part, kParts> parts_;  // a ring
};

}  // namespace whale::node

#endif  // WHALE_NODE_HEALTH_MINUTE_MEAN_H_
