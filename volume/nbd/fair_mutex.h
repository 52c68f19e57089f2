// A mutex that threads get in the order in which they ask for it.
#ifndef WHALE_VOLUME_NBD_FAIR_MUTEX_H_
#define WHALE_VOLUME_NBD_FAIR_MUTEX_H_

#include <condition_variable>
#include <deque>
#include <mutex>

namespace whale::volume::nbd {

class FairMutex {
 public:
  void lock() {
    std::unique_lock lock(mutex_);
    std::condition_variable turn;
    queue_.push_back(&turn);
    turn.wait(lock, [&] { return queue_.front() == &turn; });
    queue_.front() = nullptr;
  }

  void unlock() {
    const std::lock_guard lock(mutex_);
    queue_.pop_front();
    if (!queue_.empty()) queue_.front()->notify_one();
  }

 private:
  std::mutex mutex_;
  std::deque<std::condition_variable*> queue_;  // the holder first
};

}  // namespace whale::volume::nbd

#endif  // WHALE_VOLUME_NBD_FAIR_MUTEX_H_
