// Lets threads sleep, and wakes up to 32 chosen ones by one system call.
//
// With a call for each, every woken thread would preempt the waker.
//
// Thread-safety: one mutex of the caller guards it. Functions that take its
// lock release it meanwhile.
#ifndef WHALE_CLIENT_SHARED_BELLS_H_
#define WHALE_CLIENT_SHARED_BELLS_H_

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>

namespace whale::client {

class Bells {
 public:
  using Bell = uint32_t;
  using Deadline = std::chrono::steady_clock::time_point;
  using Lock = std::unique_lock<std::mutex>;

  // Threads that come together get neighbouring bells. Two may get the same.
  Bell Take() { return next_++ % (kWords * kBits); }
  // Sleeps until the bell rings or the deadline passes. May return earlier.
  void Wait(Bell bell, Deadline deadline, Lock* lock);

  // Chooses a bell for the next Ring.
  void Mark(Bell bell);
  bool has_marked() const { return has_marked_; }
  void Ring(Lock* lock);

 private:
  // A bell is a bit of a futex word.
  static constexpr uint32_t kBits = 32;
  static constexpr uint32_t kWords = 32;

  std::array<std::atomic<uint32_t>, kWords> words_ = {};  // count the marks
  std::array<uint32_t, kWords> marked_ = {};
  bool has_marked_ = false;
  Bell next_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_BELLS_H_
