// A thread that does some work at once, and again after each pause.
//
// Thread-safety: only its owner calls it.
#ifndef WHALE_CONTROL_RPC_REPEATER_H_
#define WHALE_CONTROL_RPC_REPEATER_H_

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/time/time.h"

namespace whale::control {

class Repeater {
 public:
  // From when a pause counts. With kBegin, slow work shortens it.
  enum class From { kEnd, kBegin };

  Repeater(absl::Duration pause, std::function<void()> work,
           From from = From::kEnd)
      : thread_([this, pause, from, work = std::move(work)] {
          Time since;
          do {
            since = Time::clock::now();
            work();
            if (from == From::kEnd) since = Time::clock::now();
          } while (!StopsBy(since + absl::ToChronoNanoseconds(pause)));
        }) {}
  ~Repeater() { Stop(); }

  // Waits for the work that is under way.
  void Stop() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    stop_.notify_all();
    if (thread_.joinable()) thread_.join();
  }

 private:
  using Time = std::chrono::steady_clock::time_point;

  bool StopsBy(Time time) {
    std::unique_lock lock(mutex_);
    return stop_.wait_until(lock, time, [this] { return stopping_; });
  }

  std::mutex mutex_;
  std::condition_variable stop_;
  bool stopping_ = false;  // guarded by mutex_
  std::thread thread_;     // last: uses all of the above
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_REPEATER_H_
