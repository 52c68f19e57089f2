#include "client/shared/combiner.h"

#include <exception>
#include <thread>
#include <utility>

#include "client/shared/forks.h"
#include "client/shared/no_cancel.h"

namespace whale::client {
namespace {

using Clock = std::chrono::steady_clock;

// The driver waits at most so long for callers that it has woken.
constexpr std::chrono::microseconds kMaxReturnTime{500};

bool HasPassed(Combiner::Deadline deadline) {
  return deadline != Combiner::Deadline::max() && Clock::now() >= deadline;
}

}  // namespace

Combiner::~Combiner() {
  const NoCancel no_cancel;
  Lock lock(mutex_);
  Close(&lock);
  changed_.wait(lock, [this] { return callers_ == 0; });
}

absl::Status Combiner::Run(Seat* seat, Task task) {
  return Wait(seat, Deadline::max(), &task);
}

absl::Status Combiner::Await(Seat* seat, Deadline deadline) {
  return Wait(seat, deadline, nullptr);
}

void Combiner::Post(Task task) {
  const Lock lock(mutex_);
  if (state_ == State::kOpen) queue_.push_back(std::move(task));
}

bool Combiner::PostIfIdle(Task task) {
  const Lock lock(mutex_);
  if (has_driver_ || state_ != State::kOpen) return false;
  queue_.push_back(std::move(task));
  return true;
}

void Combiner::Signal(Seat* seat) {
  const Lock lock(mutex_);
  seat->is_signaled_ = true;
  if (seat->linked()) Rouse(seat);
}

absl::Status Combiner::Wait(Seat* seat, Deadline deadline, Task* task) {
  // Another thread may have held the mutex at the fork.
  if (HasInheritedClients()) return absl::UnavailableError(kForkedMessage);
  pthread_testcancel();
  const NoCancel no_cancel;
  Lock lock(mutex_);
  if (task != nullptr && state_ == State::kOpen) {
    queue_.push_back(std::move(*task));
  }
  ++callers_;
  while (!seat->is_signaled_ && state_ != State::kClosed) {
    const bool drives = !has_driver_ && state_ == State::kOpen;
    if (drives) {
      Drive(seat, deadline, &lock);
    } else {
      Sleep(seat, deadline, &lock);
    }
    // The heir of a driver does not leave before it has named the next one.
    const bool may_leave = drives || has_driver_ || state_ != State::kOpen;
    if (may_leave && HasPassed(deadline)) break;
  }
  const bool is_canceled =
      !std::exchange(seat->is_signaled_, false) && state_ == State::kClosed;
  if (--callers_ == 0 && state_ != State::kOpen) changed_.notify_all();
  return is_canceled ? ClosedError() : absl::OkStatus();
}

absl::Status Combiner::ClosedError() {
  return absl::CancelledError(
      "the client is closed; a write that was under way may have taken effect");
}

void Combiner::Drive(Seat* seat, Deadline deadline, Lock* lock) {
  has_driver_ = true;
  bool has_failed = false;
  try {
    do {
      Turn(seat, deadline, lock);
    } while (!seat->is_signaled_ && state_ == State::kOpen &&
             !HasPassed(deadline));
  } catch (const std::exception&) {
    // Memory has run out, and nobody knows which calls have begun.
    if (!lock->owns_lock()) lock->lock();
    has_failed = true;
  }
  has_driver_ = driver_needs_wake_ = false;
  if (state_ != State::kOpen) changed_.notify_all();
  if (has_failed) Close(lock);
  // The newest sleeper will probably drive for the longest time.
  if (!sleepers_.empty() && state_ == State::kOpen) Rouse(sleepers_.back());
  bells_.Ring(lock);
}

void Combiner::Turn(Seat* seat, Deadline deadline, Lock* lock) {
  bells_.Ring(lock);
  LetCallersReturn(lock);
  running_.swap(queue_);
  lock->unlock();
  for (Task& task : running_) task();
  running_.clear();
  lock->lock();
  // A task may have signaled, and others may have been queued.
  const bool may_wait = !seat->is_signaled_ && !bells_.has_marked() &&
                        queue_.empty() && state_ == State::kOpen;
  driver_needs_wake_ = may_wait;
  lock->unlock();
  std::chrono::nanoseconds wait{0};
  if (may_wait) {
    wait = deadline == Deadline::max() ? std::chrono::hours(1)
                                       : deadline - Clock::now();
  }
  engine_->Poll(wait);
  lock->lock();
  driver_needs_wake_ = false;
}

// Callers that have just got their results often come back at once with the
// next call. Without this, each would get a packet of its own.
void Combiner::LetCallersReturn(Lock* lock) {
  if (waking_ == 0) return;
  const Deadline end = Clock::now() + kMaxReturnTime;
  lock->unlock();
  while (waking_ > 0 && Clock::now() < end) std::this_thread::yield();
  lock->lock();
}

void Combiner::Sleep(Seat* seat, Deadline deadline, Lock* lock) {
  sleepers_.PushBack(seat);
  seat->bell_ = bells_.Take();
  const bool wakes_engine =
      !queue_.empty() && std::exchange(driver_needs_wake_, false);
  if (wakes_engine) {
    ++engine_wakers_;
    lock->unlock();
    engine_->Wake();
    lock->lock();
    if (--engine_wakers_ == 0 && state_ != State::kOpen) changed_.notify_all();
  }
  while (seat->linked()) {
    if (HasPassed(deadline)) return IntrusiveList<Seat, Seat>::Remove(seat);
    bells_.Wait(seat->bell_, deadline, lock);
  }
  --waking_;
}

void Combiner::Rouse(Seat* seat) {
  bells_.Mark(seat->bell_);
  IntrusiveList<Seat, Seat>::Remove(seat);
  ++waking_;
}

void Combiner::Close() {
  const NoCancel no_cancel;
  Lock lock(mutex_);
  ++callers_;
  Close(&lock);
  if (--callers_ == 0) changed_.notify_all();
}

// Callers leave only when the engine has stopped: until then, it may use their
// memory.
void Combiner::Close(Lock* lock) {
  if (state_ != State::kOpen) {
    changed_.wait(*lock, [this] { return state_ == State::kClosed; });
    return;
  }
  state_ = State::kClosing;
  if (has_driver_) engine_->Wake();
  changed_.wait(*lock, [this] { return !has_driver_ && engine_wakers_ == 0; });
  std::vector<Task> dropped = std::exchange(queue_, {});
  lock->unlock();
  dropped.clear();
  running_.clear();
  engine_->Stop();
  lock->lock();
  state_ = State::kClosed;
  while (!sleepers_.empty()) Rouse(sleepers_.front());
  changed_.notify_all();
  bells_.Ring(lock);
}

}  // namespace whale::client
