// How long reads wait at one server, beyond the network's round trip.
//
// The means fade with time, so that a server which a client has left is tried
// again. They include the client's own delays, which are alike for all servers.
//
// Thread-safety: none.
#ifndef WHALE_CLIENT_CORE_STATE_WAIT_MEAN_H_
#define WHALE_CLIENT_CORE_STATE_WAIT_MEAN_H_

#include <algorithm>
#include <cstdint>

namespace whale::client {

class WaitMean {
 public:
  void OnReply(int64_t sent_ns, int64_t now_ns, int64_t round_trip_ns) {
    // One stall delays all reads in flight, and counts once.
    if (sent_ns < counted_at_ns_) return;
    const int64_t wait_ns =
        std::clamp<int64_t>(now_ns - sent_ns - round_trip_ns, 0, kFadeNs);
    steady_ns_ = (31 * SteadyNs(now_ns) + wait_ns) / 32;
    // After one late reply, a client would not ask here again for a long time.
    const int64_t recent_ns = RecentNs(now_ns);
    recent_ns_ =
        (3 * recent_ns + std::min(wait_ns, 2 * recent_ns + round_trip_ns)) / 4;
    counted_at_ns_ = now_ns;
  }

  // Of dozens of round trips, and of the last few.
  int64_t SteadyNs(int64_t now_ns) const { return Faded(steady_ns_, now_ns); }
  int64_t RecentNs(int64_t now_ns) const { return Faded(recent_ns_, now_ns); }

 private:
  // A mean of this age counts half.
  static constexpr int64_t kFadeNs = 500'000'000;

  int64_t Faded(int64_t mean_ns, int64_t now_ns) const {
    return mean_ns * kFadeNs /
           (kFadeNs + std::max<int64_t>(now_ns - counted_at_ns_, 0));
  }

  int64_t steady_ns_ = 0;
  int64_t recent_ns_ = 0;
  int64_t counted_at_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_WAIT_MEAN_H_
