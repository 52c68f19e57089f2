// How long a thread that has nothing to do looks for work before it sleeps,
// and how it treats others meanwhile.
//
// Waking a sleeper costs more than a short idle time, and spinning through a
// long one takes a processor from those that work. What was worth it last time
// is taken as what will be: after an idle time that spinning would have
// covered the window doubles, after a longer one it halves, down to nothing.
// The rule and the 200 us are those of Linux's haltpoll governor: the bound
// must be well above what a wake-up takes (up to 50 us on a virtual processor),
// or two that wake each other both sleep for ever after.
//
// Meanwhile the processor is offered to whoever waits for it, at once where
// somebody took it the last time: several servers and clients on few processors
// then take turns, as long as all of them do. Where somebody keeps the
// processor for whole time slices again and again, offering it costs far more
// than waking up does, so for a while the thread sleeps at once.
//
// On a busy host, the window closes because of the time that others take. Yet
// a client that offers the processor there mostly has its reply when it is
// back, without a wake-up. So where spinning ends, it may take a few such
// turns, for as long as they cost less than the sleeps that they save.
//
// Work that nobody waits for, such as cleaning, is interrupted by offers, too.
// Otherwise it would take whole time slices, and the others would stop
// offering.
//
// Thread-safety: none.
#ifndef WHALE_COMMON_ADAPTIVE_SPIN_H_
#define WHALE_COMMON_ADAPTIVE_SPIN_H_

#include <cstdint>
#include <optional>

#include "common/clock.h"
#include "common/spin_budget.h"
#include "common/turn_budget.h"

namespace whale {

class AdaptiveSpin {
 public:
  static constexpr int64_t kMostNs = 200'000;

  // Never spins for longer than `most_ns`; 0: never. `clock` outlives it.
  // `system_call_ns` is what an offer costs if nobody takes it.
  AdaptiveSpin(Clock* clock, int64_t most_ns,
               int64_t system_call_ns = SystemCallNs());

  // Measures the cheapest system call, once for each process. With page-table
  // isolation, it takes over a microsecond, and otherwise a tenth of that.
  static int64_t SystemCallNs();

  // From now on it also needs the credit of a SpinBudget. For threads that wait
  // for sockets.
  void SpinOnlyWhileItPays(int64_t wake_ns = SpinBudget::kSocketWakeNs) {
    if (!budget_) budget_.emplace(wake_ns);
  }

  // For threads that wait for replies from sockets. Does nothing for one that
  // must never spin.
  void TakeTurnsWhileItPays() {
    if (most_ns_ > 0) turns_.emplace();
  }

  // There was work that somebody waited for: an idle time is over.
  void OnWork(int64_t now_ns);
  // There was only work that nobody waited for. Returns true if the processor
  // was offered, so that some time has passed. `batched`: the others have
  // many requests in flight.
  bool OnBackgroundWork(int64_t now_ns, bool batched);
  // There was none. True: look again (some time has passed); false: sleep now,
  // and say so.
  bool KeepLooking(int64_t now_ns);
  // Until the next OnWork there is no more looking.
  void OnSleep() {
    slept_ = true;
    if (budget_) budget_->OnSleep();
  }

  // Returns true if the next idle time will probably begin with a sleep.
  bool sleeps_at_once() const {
    return window_ns_ == 0 || (budget_ && !budget_->has_credit());
  }
  // Returns true if another thread has taken the last offer.
  bool is_crowded() const { return crowded_; }
  int64_t window_ns() const { return window_ns_; }

 private:
  // These two return as KeepLooking.
  bool Spin(int64_t now_ns);
  bool TakeTurn(int64_t now_ns);
  // Returns the time at which the thread is back.
  int64_t Offer(int64_t now_ns);
  void Adapt(int64_t idle_ns);

  Clock* const clock_;
  const int64_t most_ns_;
  const int64_t taken_from_ns_;  // a shorter offer was not taken
  const int64_t keep_ns_;        // of an idle time, before the first offer
  int64_t window_ns_;
  std::optional<SpinBudget> budget_;
  std::optional<TurnBudget> turns_;
  int64_t worked_ns_ = 0;                       // the last OnWork
  std::optional<int64_t> background_since_ns_;  // without a break
  int64_t idle_since_ns_ = 0;
  int64_t no_offer_until_ns_ = 0;
  int64_t lost_slice_ns_ = 0;  // the last time
  int lost_slices_ = 0;        // in a row
  bool crowded_ = false;       // the last offer was taken
  bool idle_ = false;
  bool slept_ = false;
};

}  // namespace whale

#endif  // WHALE_COMMON_ADAPTIVE_SPIN_H_
