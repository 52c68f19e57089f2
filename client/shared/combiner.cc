#include "client/shared/combiner.h"

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <exception>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "client/shared/forks.h"

namespace whale::client {
namespace {

using Clock = std::chrono::steady_clock;

// The driver waits at most so long for callers that it has woken.
constexpr std::chrono::microseconds kMaxReturnTime{500};
// So many calls are worth a packet to each server.
constexpr size_t kFullBatch = 64;

// Returns false at the deadline.
bool TakeBell(sem_t* bell, Combiner::Deadline deadline) {
  const auto ns = std::chrono::nanoseconds(deadline.time_since_epoch()).count();
  const timespec until = {.tv_sec = ns / 1'000'000'000,
                          .tv_nsec = ns % 1'000'000'000};
  while ((deadline == Combiner::Deadline::max()
              ? sem_wait(bell)
              : sem_clockwait(bell, CLOCK_MONOTONIC, &until)) != 0) {
    if (errno != EINTR) return false;
  }
  return true;
}

bool HasPassed(Combiner::Deadline deadline) {
  return deadline != Combiner::Deadline::max() && Clock::now() >= deadline;
}

}  // namespace

Combiner::~Combiner() {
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

void Combiner::Signal(Seat* seat) {
  const Lock lock(mutex_);
  seat->is_signaled_ = true;
  if (seat->linked()) Rouse(seat);
}

absl::Status Combiner::Wait(Seat* seat, Deadline deadline, Task* task) {
  // Another thread may have held the mutex at the fork.
  if (HasInheritedClients()) return absl::UnavailableError(kForkedMessage);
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
  Ring(lock);
}

void Combiner::Turn(Seat* seat, Deadline deadline, Lock* lock) {
  Ring(lock);
  LetCallersReturn(lock);
  running_.swap(queue_);
  lock->unlock();
  for (Task& task : running_) task();
  running_.clear();
  lock->lock();
  // A task may have signaled, and others may have been queued.
  const bool may_wait = !seat->is_signaled_ && roused_.empty() &&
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
  awake_.wait_for(*lock, kMaxReturnTime, [this] {
    return waking_ == 0 || queue_.size() >= kFullBatch;
  });
}

void Combiner::Sleep(Seat* seat, Deadline deadline, Lock* lock) {
  sleepers_.PushBack(seat);
  const bool wakes_engine =
      !queue_.empty() && std::exchange(driver_needs_wake_, false);
  const bool is_batch_full = queue_.size() == kFullBatch;
  if (wakes_engine) {
    ++engine_wakers_;
    lock->unlock();
    engine_->Wake();
    lock->lock();
    if (--engine_wakers_ == 0 && state_ != State::kOpen) changed_.notify_all();
  }
  lock->unlock();
  if (is_batch_full) awake_.notify_one();
  const bool was_rung = TakeBell(&seat->bell_, deadline);
  lock->lock();
  if (seat->linked()) {
    IntrusiveList<Seat, Seat>::Remove(seat);
    return;
  }
  if (!was_rung) {  // the bell is about to ring, and must outlive that
    lock->unlock();
    TakeBell(&seat->bell_, Deadline::max());
    lock->lock();
  }
  if (--waking_ == 0) awake_.notify_one();
}

void Combiner::Rouse(Seat* seat) {
  roused_.push_back(seat);
  IntrusiveList<Seat, Seat>::Remove(seat);
  ++waking_;
}

// Outside the lock, which is the first thing that a woken thread needs.
void Combiner::Ring(Lock* lock) {
  if (roused_.empty()) return;
  const absl::InlinedVector<Seat*, kFullBatch> seats(roused_.begin(),
                                                     roused_.end());
  roused_.clear();
  lock->unlock();
  for (Seat* seat : seats) sem_post(&seat->bell_);
  lock->lock();
}

void Combiner::Close() {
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
  Ring(lock);
}

}  // namespace whale::client
