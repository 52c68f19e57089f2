#include "gateway/state/readiness.h"

#include <algorithm>

namespace whale::gateway {
namespace {

// A little less than the second between two calls of one thread.
constexpr int64_t kMinRoundNs = 900'000'000;
// Without a round for so long, no thread has a valid token any more.
constexpr int64_t kMaxRoundDelayNs = 5'000'000'000;

}  // namespace

Readiness::Round Readiness::BeginRound(int64_t now_ns) {
  if (!probes_always_ && !is_suspect_) return Round::kNone;
  const std::lock_guard lock(mutex_);
  if (now_ns < next_round_ns_) return Round::kNone;
  next_round_ns_ = now_ns + kMinRoundNs;
  silent_rounds_ = std::min(silent_rounds_, kMaxSilentRounds) + 1;
  return silent_rounds_ == 1 && !is_new_ ? Round::kOneServer
                                         : Round::kManyServers;
}

void Readiness::OnAnswer(int64_t round_ns) {
  is_suspect_ = false;
  is_new_ = false;
  const std::lock_guard lock(mutex_);
  silent_rounds_ = 0;
  served_after_ns_ = std::max(served_after_ns_.load(), round_ns);
}

void Readiness::OnAnswerOfHalf(int64_t round_ns, int64_t lease_ns) {
  const std::lock_guard lock(mutex_);
  if (is_new_ || is_cut_off_ || round_ns - served_after_ns_ >= lease_ns) return;
  silent_rounds_ = std::min(silent_rounds_, 1);
}

std::string_view Readiness::WhyNotReady() const {
  if (stops_soon_ || is_stopping_) return "it stops";
  if (is_new_) return "no shard has served it a read yet";
  return is_cut_off_ ? kWhyCutOff : "";
}

Readiness::Change Readiness::Judge(int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  // No client would bring a new token to a gateway that stayed out.
  if (now_ns > next_round_ns_ + kMaxRoundDelayNs) {
    silent_rounds_ = 0;
    served_after_ns_ = now_ns;
    is_new_ = false;
    primaries.Forget();
  }
  // The newest round has had no time for its answer.
  const bool is_cut_off = silent_rounds_ > kMaxSilentRounds;
  if (is_cut_off_.exchange(is_cut_off) == is_cut_off) return Change::kNone;
  if (!is_cut_off) return Change::kRegained;
  is_new_ = false;
  ++outages_;
  return Change::kLost;
}

}  // namespace whale::gateway
