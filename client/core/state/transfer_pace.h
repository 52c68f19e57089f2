// How long large replies take for their size, beyond the network's round trip.
//
// If the client's own link is the bottleneck, large values are slow from every
// server. Comparing two paces tells that from an overloaded server.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_CORE_STATE_TRANSFER_PACE_H_
#define WHALE_CLIENT_CORE_STATE_TRANSFER_PACE_H_

#include <algorithm>
#include <cstdint>
#include <optional>

namespace whale::client {

class TransferPace {
 public:
  // The times of two paces for a reply of the same size.
  struct Comparison {
    int64_t own_ns;
    int64_t far_ns;
    // Even in a row, replies come less than half as fast as from far servers.
    // So `own_ns` is not long only because the client has asked for more at
    // once.
    bool has_half_the_rate;
  };

  void OnReply(int64_t bytes, int64_t wait_ns, int64_t now_ns) {
    if (bytes < kMinBytes) return;
    wait_ns = std::clamp<int64_t>(wait_ns, 0, kValidNs);
    // The longer the last reply is past, the less the mean is worth.
    if (now_ns - replied_ns_ >= kValidNs) replies_ = 0;
    if (now_ns - wait_ns - replied_ns_ >= kPauseNs)
      replies_ = std::min<int64_t>(replies_, 2);
    // TCP begins with a small window, so the second reply replaces the first.
    const int64_t weight = std::max<int64_t>(replies_, 1);
    wait_ns_ += (wait_ns - wait_ns_) / weight;
    gap_ns_ += (std::min(wait_ns, now_ns - replied_ns_) - gap_ns_) / weight;
    bytes_ += (bytes - bytes_) / weight;
    replies_ = std::min(replies_ + 1, kMaxWeight);
    replied_ns_ = now_ns;
  }

  // The mean wait for a large reply; 0 if it is not known.
  int64_t WaitNs(int64_t now_ns) const { return Has(2, now_ns) ? wait_ns_ : 0; }

  // Returns nullopt unless both paces are known. A small window costs little at
  // a near server, so one reply is enough for this side. Its time fades, so
  // that a server which the client has left is tried again.
  std::optional<Comparison> CompareWith(const TransferPace& far,
                                        int64_t now_ns) const {
    if (!Has(1, now_ns) || !far.Has(2, now_ns)) return std::nullopt;
    const int64_t age_ns = std::max<int64_t>(now_ns - replied_ns_, 0);
    return Comparison{wait_ns_ * kFadeNs / (kFadeNs + age_ns),
                      far.wait_ns_ * bytes_ / far.bytes_,
                      gap_ns_ * far.bytes_ > 2 * far.gap_ns_ * bytes_};
  }

 private:
  static constexpr int64_t kMinBytes = 8 << 10;
  static constexpr int64_t kMaxWeight = 8;
  static constexpr int64_t kPauseNs = 100'000'000;
  static constexpr int64_t kFadeNs =
      500'000'000;  // a mean this old counts half
  // To measure a far server again takes two values across zones.
  static constexpr int64_t kValidNs = 10'000'000'000;

  bool Has(int64_t replies, int64_t now_ns) const {
    return replies_ >= replies && now_ns - replied_ns_ < kValidNs;
  }

  // Moving means. A gap is the part of a wait after the previous reply.
  int64_t wait_ns_ = 0;
  int64_t gap_ns_ = 0;
  int64_t bytes_ = 0;

  int64_t replies_ = 0;
  int64_t replied_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_TRANSFER_PACE_H_
