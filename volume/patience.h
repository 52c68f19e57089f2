// Decides when a call gives up: after a timeout without progress. A call that
// moves much data may thus take much longer than the timeout.
//
// Thread-safety: none.
#ifndef WHALE_VOLUME_PATIENCE_H_
#define WHALE_VOLUME_PATIENCE_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/clock.h"

namespace whale::volume {

// The calls of this thread fail with kCancelled once they have waited for so
// long, even if they make progress.
inline constinit thread_local absl::Duration max_wait_of_thread =
    absl::InfiniteDuration();

class Patience {
 public:
  // How often Check has to be called.
  static constexpr absl::Duration kInterval = absl::Milliseconds(20);

  // `progress`: a counter of what the call waits for.
  Patience(absl::Duration timeout, uint64_t progress)
      : timeout_(timeout), progress_(progress) {}

  // `obstacle`: why requests are being repeated, if that is known.
  absl::Status Check(uint64_t progress, const absl::Status& obstacle,
                     const std::string& volume) {
    const int64_t now_ns = clock_.NowNs();
    if (absl::Nanoseconds(now_ns - began_ns_) >= max_wait_of_thread) {
      return absl::CancelledError(
          absl::StrCat("volume ", volume, " is not ready; repeat the call"));
    }
    if (progress != progress_) {
      progress_ = progress;
      since_ns_ = now_ns;
    }
    // Requests have the same timeout, and tell the cause when it has passed.
    const absl::Duration limit = obstacle.ok() ? timeout_ * 1.25 : timeout_;
    if (absl::Nanoseconds(now_ns - since_ns_) < limit) return absl::OkStatus();
    return absl::Status(
        obstacle.ok() ? absl::StatusCode::kDeadlineExceeded : obstacle.code(),
        absl::StrCat("volume ", volume, " has made no progress for ",
                     absl::FormatDuration(timeout_), ": ",
                     obstacle.ok()
                         ? "the cluster does not reply; see `whale status`"
                         : obstacle.message()));
  }

 private:
  const absl::Duration timeout_;
  BootClock clock_;
  uint64_t progress_;
  const int64_t began_ns_ = clock_.NowNs();
  int64_t since_ns_ = began_ns_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_PATIENCE_H_
