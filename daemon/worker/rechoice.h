// Tells a worker when to sleep, although it could spin, so that the kernel
// chooses a processor for it again.
//
// When a third thread runs for a moment, the kernel often moves a client to its
// server's processor, or the server to the client's. From then on the two offer
// that processor to each other and never sleep, while the other one idles. Only
// a wake-up makes the kernel look for an idle processor at once.
//
// Pure. Thread-safety: none.
#ifndef WHALE_DAEMON_WORKER_RECHOICE_H_
#define WHALE_DAEMON_WORKER_RECHOICE_H_

#include <algorithm>
#include <cstdint>

namespace whale::daemon {

class Rechoice {
 public:
  // A backup's turn beside a client or a primary is shorter than this.
  static constexpr int64_t kMinPauseNs = 1'000'000;
  // Where no processor is idle, the sleeps are in vain, and become this rare.
  static constexpr int64_t kMaxPauseNs = 64'000'000;
  // A worker that is seldom idle does not take turns with anybody.
  static constexpr int kMinLooks = 16;

  // Call it whenever the worker has found nothing to do. `is_crowded`: another
  // thread has taken its last offer.
  bool ShouldSleep(bool is_crowded, int64_t now_ns) {
    if (!is_crowded) {
      looks_ = 0;
      pause_ns_ = kMinPauseNs;
      return false;
    }
    if (looks_++ == 0) since_ns_ = now_ns;
    if (looks_ < kMinLooks || now_ns - since_ns_ < pause_ns_) return false;
    looks_ = 0;
    pause_ns_ = std::min(2 * pause_ns_, kMaxPauseNs);
    return true;
  }

 private:
  int64_t looks_ = 0;  // in a row, while crowded
  int64_t since_ns_ = 0;
  int64_t pause_ns_ = kMinPauseNs;
};

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_WORKER_RECHOICE_H_
