// Lets many threads share one store.
//
// A thread that waits for a reply polls the client itself, because a hand-over
// to another thread would cost more than the round trip. Only one thread polls
// at a time, and it holds no lock while it sleeps. If requests are in flight
// and nobody waits, a thread of the poller takes its place. The leader tests
// the conditions of the others, and wakes only those that are met.
//
// Thread-safety: the store, its callbacks and all functions but Enter need the
// lock. Ownership: the store outlives the poller.
#ifndef WHALE_VOLUME_POLLER_H_
#define WHALE_VOLUME_POLLER_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "common/adaptive_spin.h"
#include "common/clock.h"
#include "common/file_descriptor.h"
#include "volume/sdk_store.h"

namespace whale::volume {

class Poller {
 public:
  using Lock = std::unique_lock<std::mutex>;

  // `wake`: an eventfd. `after_callbacks` runs whenever callbacks have run.
  Poller(SdkStore* store, FileDescriptor wake,
         std::function<void()> after_callbacks);
  // REQUIRES: the lock is not held.
  ~Poller();

  // Starts the poller's thread. Call it once, before the first request, and
  // without the lock. Errors: those of StartQuietThread.
  absl::Status Start();

  Lock Enter();
  // Polls once. Call it after starting requests, and after a change for which
  // another thread may be waiting.
  void Step();
  // Polls until `is_done`, but no longer than `max_wait`. Other threads call
  // `is_done`, too.
  void Wait(Lock& lock, absl::FunctionRef<bool()> is_done,
            absl::Duration max_wait);

 private:
  struct Follower {
    absl::FunctionRef<bool()> is_done;
    std::condition_variable woken;
    bool is_woken = false;
  };

  void Follow(Lock& lock, absl::FunctionRef<bool()> is_done, int64_t wait_ns);
  // Sees to it that some follower runs, if there is no leader.
  void PassLead();
  bool PollStore();
  void Lead(Lock& lock, absl::FunctionRef<bool()> is_done, int64_t until_ns);
  // Returns true if the leader should poll again without sleeping.
  bool LetOthersIn(Lock& lock, int64_t now_ns);
  void Sleep(Lock& lock, int64_t until_ns);
  void WakeFollowers();
  void WakeLeader();
  void RouseKeeper();
  void Keep();

  SdkStore* const store_;
  const FileDescriptor wake_;
  const std::function<void()> after_callbacks_;
  BootClock clock_;
  std::mutex mutex_;
  std::atomic<int> entering_ = 0;

  bool has_leader_ = false;
  bool is_leader_asleep_ = false;
  bool is_wake_set_ = false;
  AdaptiveSpin spin_{&clock_, AdaptiveSpin::kMostNs};  // the leader's
  std::vector<Follower*> followers_;                   // the oldest first

  uint64_t polls_ = 0;
  bool is_keeper_idle_ = false;
  bool is_stopping_ = false;
  std::condition_variable keeper_roused_;
  std::jthread keeper_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_POLLER_H_
