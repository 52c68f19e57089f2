// What a client knows of one server in order to spread gets while their primary
// is busy.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_CORE_STATE_SPREAD_H_
#define WHALE_CLIENT_CORE_STATE_SPREAD_H_

#include <algorithm>
#include <cstdint>
#include <utility>

namespace whale::client {

class Spread {
 public:
  // --- As a primary ---
  // A reply has said that the server is busy.
  void OnBusyReply(int64_t took_ns) {
    gets_left_ = kGetsPerHint;
    busy_reply_ns_ +=
        (took_ns - busy_reply_ns_) / (busy_reply_ns_ == 0 ? 1 : 8);
  }
  // Returns true if one more of its gets may go to any replica.
  bool TakeGet() {
    if (gets_left_ == 0) return false;
    --gets_left_;
    return true;
  }

  // --- As any replica ---
  // Replicas that are equally loaded take turns by this number.
  uint64_t last_turn() const { return last_turn_; }
  void set_last_turn(uint64_t turn) { last_turn_ = turn; }
  // It has served a get instead of `primary`. Returns for how long to avoid it.
  int64_t OnSpreadReply(int64_t took_ns, const Spread& primary) {
    // Servers that are equally busy must not count as slow.
    lost_ns_ = std::max<int64_t>(
        lost_ns_ + took_ns - primary.busy_reply_ns_ * 3 / 2, 0);
    if (lost_ns_ <= kMaxLostGets * primary.busy_reply_ns_) return 0;
    return kAvoidPerLoss * std::min(std::exchange(lost_ns_, 0), kMaxLossNs);
  }

 private:
  // With fewer, the primary would have to saturate again too often.
  static constexpr uint32_t kGetsPerHint = 1024;
  // A backup that has cost the time of so many gets is avoided for a multiple
  // of that loss.
  static constexpr int64_t kMaxLostGets = 32;
  static constexpr int64_t kAvoidPerLoss = 256;
  static constexpr int64_t kMaxLossNs = 10'000'000;

  uint32_t gets_left_ = 0;
  int64_t busy_reply_ns_ = 0;  // a moving mean
  uint64_t last_turn_ = 0;
  int64_t lost_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_SPREAD_H_
