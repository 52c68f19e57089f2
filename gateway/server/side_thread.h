// A thread that runs jobs which would hold up a worker, one after the other.
//
// Thread-safety: Add from any thread.
#ifndef WHALE_GATEWAY_SERVER_SIDE_THREAD_H_
#define WHALE_GATEWAY_SERVER_SIDE_THREAD_H_

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/functional/any_invocable.h"

namespace whale::gateway {

class SideThread {
 public:
  SideThread() : thread_([this] { Run(); }) {}
  // Waits for the job that is running, and drops the others.
  ~SideThread() {
    {
      const std::lock_guard lock(mutex_);
      is_stopping_ = true;
    }
    changed_.notify_one();
    thread_.join();
  }

  void Add(absl::AnyInvocable<void()> job) {
    {
      const std::lock_guard lock(mutex_);
      jobs_.push_back(std::move(job));
    }
    changed_.notify_one();
  }

 private:
  void Run() {
    std::unique_lock lock(mutex_);
    while (true) {
      changed_.wait(lock, [this] { return is_stopping_ || !jobs_.empty(); });
      if (is_stopping_) return;
      absl::AnyInvocable<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      job();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<absl::AnyInvocable<void()>> jobs_;  // guarded by mutex_
  bool is_stopping_ = false;                     // guarded by mutex_
  std::thread thread_;                           // last: it uses the rest
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SERVER_SIDE_THREAD_H_
