#include "gateway/exec/overload.h"

namespace whale::gateway {
namespace {

constexpr int64_t kPeriodsPerTimeout = 4;
// A short queue cannot tell patient clients from others, so it is given up
// after so many timeouts, and the key is judged again.
constexpr int64_t kOverloadedTimeouts = 4;

}  // namespace

bool KeyOverload::OnSweep(const Sweep& sweep, int64_t timeout_ns) {
  const int64_t period_ns = timeout_ns / kPeriodsPerTimeout;
  const bool was_calm =
      last_.clients == 0 || sweep.now_ns - last_.now_ns > period_ns;
  if (was_calm) overloaded_until_ns_ = 0;
  const bool is_overloaded = sweep.now_ns < overloaded_until_ns_;
  if (sweep.clients < kMinClients) return is_overloaded;

  if (sweep.served == last_.served) stalled_ns_ += sweep.now_ns - last_.now_ns;
  const bool restarts = was_calm || last_.now_ns < overloaded_until_ns_;
  last_ = sweep;
  if (!restarts) {
    const int64_t span_ns = sweep.now_ns - first_.now_ns;
    if (span_ns < period_ns) return false;
    const bool moves = 2 * stalled_ns_ < span_ns;
    const bool grows =
        sweep.clients + sweep.failed > first_.clients + first_.failed;
    const double served_in_time =
        static_cast<double>(sweep.served - first_.served) *
        static_cast<double>(timeout_ns) /
        static_cast<double>(moves ? span_ns - stalled_ns_ : 1);
    if (moves && grows && static_cast<double>(sweep.clients) > served_in_time) {
      overloaded_until_ns_ = sweep.now_ns + kOverloadedTimeouts * timeout_ns;
    }
  }
  first_ = sweep;
  stalled_ns_ = 0;
  return sweep.now_ns < overloaded_until_ns_;
}

}  // namespace whale::gateway
