// Lets a thread spin only while that costs less than the wake-ups it saves.
//
// Over TCP each request has short gaps inside it, however rare requests are. So
// the length of the last gap does not tell whether spinning pays. Instead, a
// spin that finds work earns the worth of a wake-up, and each spin costs its
// CPU time. A thread without credit sleeps at once. If it is woken very often,
// it gets a little credit now and then, to try again.
//
// Pure. Thread-safety: none.
#ifndef WHALE_COMMON_SPIN_BUDGET_H_
#define WHALE_COMMON_SPIN_BUDGET_H_

#include <algorithm>
#include <cstdint>
#include <utility>

namespace whale {

class SpinBudget {
 public:
  // The CPU time and delay of a wake-up by a socket, in a VM.
  static constexpr int64_t kSocketWakeNs = 40'000;

  // `wake_ns`: how much spinning a saved wake-up is worth.
  explicit SpinBudget(int64_t wake_ns) : wake_ns_(wake_ns) {}

  void OnWork() {
    if (!std::exchange(is_spinning_, false)) return;
    credit_ns_ = std::min(credit_ns_ + wake_ns_, kMaxCreditNs);
  }
  void OnSleep() {
    is_spinning_ = false;
    ++sleeps_;
  }
  // There is no work. Returns true if the thread may look once more.
  bool MayLook(int64_t now_ns) {
    if (is_spinning_) credit_ns_ -= std::min(now_ns - looked_ns_, kMaxLookNs);
    looked_ns_ = now_ns;
    if (now_ns >= trial_at_ns_) {
      // At a whole multiple, so that the threads of a host try together. One
      // that spins alone waits for the wake-ups of the others, and gives up.
      trial_at_ns_ = now_ns - now_ns % kTrialEveryNs + kTrialEveryNs;
      if (std::exchange(sleeps_, 0) >= kMinSleepsForTrial) {
        credit_ns_ = std::max(credit_ns_, kTrialWakes * wake_ns_);
      }
    }
    is_spinning_ = has_credit();
    return is_spinning_;
  }
  bool has_credit() const { return credit_ns_ > 0; }

 private:
  // During the rest of a longer look, another thread had the core.
  static constexpr int64_t kMaxLookNs = 5'000;
  static constexpr int64_t kMaxCreditNs = 4'000'000;
  static constexpr int64_t kTrialEveryNs = 50'000'000;
  static constexpr int64_t kMinSleepsForTrial = 100;
  static constexpr int64_t kTrialWakes = 8;

  int64_t wake_ns_;
  int64_t credit_ns_ = 0;
  int64_t looked_ns_ = 0;
  int64_t trial_at_ns_ = 0;
  int64_t sleeps_ = 0;  // since the last time for a trial
  bool is_spinning_ = false;
};

}  // namespace whale

#endif  // WHALE_COMMON_SPIN_BUDGET_H_
