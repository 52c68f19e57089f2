// How long a message waits in a coordinator before its core gets it.
//
// Reports of servers share gRPC's threads and queues with the calls and TLS
// handshakes of clients. A probe (self_probe.h) takes the same way, and the
// time that it needs does not count as a server's silence.
//
// The result never grows faster than the time passes, so it does not bring back
// a server that was found silent.
//
// Thread-safety: all functions from any thread; one probe at a time.
#ifndef WHALE_CONTROL_RPC_BACKLOG_H_
#define WHALE_CONTROL_RPC_BACKLOG_H_

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <optional>

namespace whale::control {

class Backlog {
 public:
  // A server's next report is read only after the last one, so it may be behind
  // the probe. A result therefore holds as long again, up to this.
  static constexpr int64_t kMaxHoldNs = 3'000'000'000;

  void OnProbeSent(int64_t now_ns) {
    const std::lock_guard lock(mutex_);
    sent_ns_ = now_ns;
  }
  void OnProbeDone(int64_t now_ns) {
    const std::lock_guard lock(mutex_);
    const int64_t took_ns = now_ns - sent_ns_.value_or(now_ns);
    sent_ns_.reset();
    if (took_ns < held_ns_ && now_ns < held_until_ns_) return;
    held_ns_ = took_ns;
    held_until_ns_ = now_ns + std::min(took_ns, kMaxHoldNs);
  }
  int64_t DelayNs(int64_t now_ns) const {
    const std::lock_guard lock(mutex_);
    return std::max(now_ns - sent_ns_.value_or(now_ns),
                    now_ns < held_until_ns_ ? held_ns_ : 0);
  }

 private:
  mutable std::mutex mutex_;
  // All guarded by mutex_.
  std::optional<int64_t> sent_ns_;
  int64_t held_ns_ = 0;
  int64_t held_until_ns_ = 0;
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_BACKLOG_H_
