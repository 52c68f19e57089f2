// A thread that does some work at once, and again after each pause.
//
// Thread-safety: only its owner calls it.
#ifndef WHALE_CONTROL_RPC_REPEATER_H_
#define WHALE_CONTROL_RPC_REPEATER_H_

#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/time/time.h"

namespace whale::control {

class Repeater {
 public:
  Repeater(absl::Duration pause, std::function<void()> work)
      : thread_([this, pause, work = std::move(work)] {
          do {
            work();
          } while (!StopsWithin(pause));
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
  bool StopsWithin(absl::Duration time) {
    std::unique_lock lock(mutex_);
    return stop_.wait_for(lock, absl::ToChronoNanoseconds(time),
                          [this] { return stopping_; });
  }

  std::mutex mutex_;
  std::condition_variable stop_;
  bool stopping_ = false;  // guarded by mutex_
  std::thread thread_;     // last: uses all of the above
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_RPC_REPEATER_H_
