#include "client/shared/bells.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <climits>
#include <ctime>
#include <utility>

namespace whale::client {

void Bells::Wait(Bell bell, Deadline deadline, Lock* lock) {
  const auto ns = std::chrono::nanoseconds(deadline.time_since_epoch()).count();
  const timespec until = {.tv_sec = ns / 1'000'000'000,
                          .tv_nsec = ns % 1'000'000'000};
  std::atomic<uint32_t>* const word = &words_[bell / kBits];
  // After a further mark, the kernel does not let this thread sleep.
  const uint32_t marks = word->load(std::memory_order_relaxed);
  lock->unlock();
  syscall(SYS_futex, word, FUTEX_WAIT_BITSET_PRIVATE, marks,
          deadline == Deadline::max() ? nullptr : &until, nullptr,
          1U << bell % kBits);
  lock->lock();
}

void Bells::Mark(Bell bell) {
  words_[bell / kBits].fetch_add(1, std::memory_order_relaxed);
  marked_[bell / kBits] |= 1U << bell % kBits;
  has_marked_ = true;
}

// Outside the lock, which is the first thing that a woken thread needs.
void Bells::Ring(Lock* lock) {
  if (!std::exchange(has_marked_, false)) return;
  const std::array<uint32_t, kWords> marked = std::exchange(marked_, {});
  lock->unlock();
  for (uint32_t i = 0; i < kWords; ++i) {
    if (marked[i] == 0) continue;
    syscall(SYS_futex, &words_[i], FUTEX_WAKE_BITSET_PRIVATE, INT_MAX, nullptr,
            nullptr, marked[i]);
  }
  lock->lock();
}

}  // namespace whale::client
