// The time that something takes when all is well: the lowest that was seen,
// unless it has taken over twice as long for a whole day.
//
// Thread-safety: none; a plain value.
#ifndef WHALE_NODE_HEALTH_USUAL_TIME_H_
#define WHALE_NODE_HEALTH_USUAL_TIME_H_

#include <cstdint>

namespace whale::node {

class UsualTime {
 public:
  static constexpr int64_t kAdoptAfterNs = 86'400'000'000'000;

  // `time_us` 0: not known.
  void Add(uint64_t time_us, int64_t now_ns) {
    if (time_us == 0) return;
    if (us_ == 0 || time_us < us_ || now_ns - usual_at_ns_ >= kAdoptAfterNs) {
      us_ = time_us;
    }
    if (time_us <= 2 * us_) usual_at_ns_ = now_ns;
  }
  uint64_t us() const { return us_; }  // 0: not known

 private:
  uint64_t us_ = 0;
  int64_t usual_at_ns_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_HEALTH_USUAL_TIME_H_
