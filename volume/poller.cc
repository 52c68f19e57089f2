#include "volume/poller.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "common/quiet_thread.h"

namespace whale::volume {
namespace {

// While the volume is in use, the keeper looks this often whether anybody
// polls. So a commit need not wake it.
constexpr std::chrono::milliseconds kKeeperInterval(1);
constexpr int kQuietLooksUntilIdle = 100;
constexpr int kMaxYields = 100;

}  // namespace

Poller::Poller(SdkStore* store, FileDescriptor wake,
               std::function<void()> after_callbacks)
    : store_(store),
      wake_(std::move(wake)),
      after_callbacks_(std::move(after_callbacks)) {}

absl::Status Poller::Start() {
  return StartQuietThread([this] { Keep(); }, &keeper_);
}

Poller::~Poller() {
  {
    const Lock lock = Enter();
    is_stopping_ = true;
    WakeLeader();
    keeper_roused_.notify_one();
  }
  if (keeper_.joinable()) keeper_.join();
}

Poller::Lock Poller::Enter() {
  Lock lock(mutex_, std::try_to_lock);
  if (lock.owns_lock()) return lock;
  ++entering_;
  lock.lock();
  --entering_;
  return lock;
}

bool Poller::PollStore() {
  ++polls_;
  if (store_->Poll() == 0) return false;
  after_callbacks_();
  return true;
}

void Poller::Step() {
  PollStore();
  WakeFollowers();
  // Also if nothing has ended: the poll has undone the leader's PrepareWait.
  WakeLeader();
  RouseKeeper();
}

void Poller::WakeFollowers() {
  for (Follower* follower : followers_) {
    if (follower->is_woken || !follower->is_done()) continue;
    follower->is_woken = true;
    follower->woken.notify_one();
  }
}

void Poller::PassLead() {
  if (has_leader_ || followers_.empty() ||
      std::ranges::any_of(followers_, &Follower::is_woken)) {
    return;
  }
  followers_.front()->is_woken = true;
  followers_.front()->woken.notify_one();
}

void Poller::WakeLeader() {
  if (is_leader_asleep_ && !std::exchange(is_wake_set_, true)) {
    eventfd_write(wake_.get(), 1);
  }
}

void Poller::RouseKeeper() {
  if (!is_keeper_idle_ || !store_->has_work()) return;
  is_keeper_idle_ = false;
  keeper_roused_.notify_one();
}

void Poller::Wait(Lock& lock, absl::FunctionRef<bool()> is_done,
                  absl::Duration max_wait) {
  int64_t now_ns = clock_.NowNs();
  const int64_t until_ns = now_ns + absl::ToInt64Nanoseconds(max_wait);
  while (has_leader_ && !is_done() && now_ns < until_ns) {
    Follow(lock, is_done, until_ns - now_ns);
    now_ns = clock_.NowNs();
  }
  if (!has_leader_ && !is_done()) {
    has_leader_ = true;
    Lead(lock, is_done, until_ns);
    has_leader_ = false;
    RouseKeeper();
  }
  PassLead();
}

void Poller::Follow(Lock& lock, absl::FunctionRef<bool()> is_done,
                    int64_t wait_ns) {
  Follower follower{.is_done = is_done};
  followers_.push_back(&follower);
  follower.woken.wait_for(lock, std::chrono::nanoseconds(wait_ns),
                          [&follower] { return follower.is_woken; });
  std::erase(followers_, &follower);
}

void Poller::Lead(Lock& lock, absl::FunctionRef<bool()> is_done,
                  int64_t until_ns) {
  while (true) {
    const bool has_worked = PollStore();
    const int64_t now_ns = clock_.NowNs();
    if (has_worked) {
      spin_.OnWork(now_ns);
      WakeFollowers();
    }
    if (is_done() || now_ns >= until_ns) return;
    if (!LetOthersIn(lock, now_ns) && !is_done()) Sleep(lock, until_ns);
  }
}

bool Poller::LetOthersIn(Lock& lock, int64_t now_ns) {
  if (!store_->has_work()) return false;
  lock.unlock();
  const bool keeps_looking = spin_.KeepLooking(now_ns);
  // The mutex is not fair.
  for (int i = 0; i < kMaxYields && entering_ > 0; ++i) {
    std::this_thread::yield();
  }
  lock.lock();
  return keeps_looking;
}

void Poller::Sleep(Lock& lock, int64_t until_ns) {
  const absl::Duration wait = std::min(
      store_->PrepareWait(), absl::Nanoseconds(until_ns - clock_.NowNs()));
  if (wait <= absl::ZeroDuration()) return;
  spin_.OnSleep();
  // Client::Wake would not do: the next poll of another thread takes it back.
  pollfd ready[] = {{.fd = store_->client().descriptor(), .events = POLLIN},
                    {.fd = wake_.get(), .events = POLLIN}};
  const timespec timeout = absl::ToTimespec(wait);
  is_leader_asleep_ = true;
  lock.unlock();
  ppoll(ready, std::size(ready), &timeout, nullptr);
  lock.lock();
  is_leader_asleep_ = false;
  eventfd_t count = 0;
  if (std::exchange(is_wake_set_, false)) eventfd_read(wake_.get(), &count);
}

void Poller::Keep() {
  Lock lock = Enter();
  int quiet_looks = kQuietLooksUntilIdle;
  while (!is_stopping_) {
    if (quiet_looks >= kQuietLooksUntilIdle && !store_->has_work()) {
      is_keeper_idle_ = true;
      keeper_roused_.wait(lock,
                          [this] { return !is_keeper_idle_ || is_stopping_; });
    }
    const uint64_t polls = polls_;
    keeper_roused_.wait_for(lock, kKeeperInterval);
    quiet_looks = polls == polls_ ? quiet_looks + 1 : 0;
    if (quiet_looks == 0 || has_leader_ || !store_->has_work()) continue;
    Wait(
        lock,
        [this] {
          return !store_->has_work() || !followers_.empty() || is_stopping_;
        },
        absl::Seconds(1));
    quiet_looks = 0;
  }
}

}  // namespace whale::volume
