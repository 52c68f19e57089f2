#include "client/c/lanes.h"

#include <pthread.h>

#include <chrono>
#include <new>

namespace whale::c {
namespace {

using ThreadLanes = std::vector<std::shared_ptr<Lane>>;

// Unlike a thread_local, it is still there for the handlers of atexit().
ThreadLanes& LanesOfThisThread() {
  static const pthread_key_t key = [] {
    pthread_key_t made = 0;
    const auto destroy = [](void* lanes) {
      delete static_cast<ThreadLanes*>(lanes);
    };
    if (pthread_key_create(&made, destroy) != 0) throw std::bad_alloc();
    return made;
  }();
  if (void* const known = pthread_getspecific(key)) {
    return *static_cast<ThreadLanes*>(known);
  }
  auto lanes = std::make_unique<ThreadLanes>();
  if (pthread_setspecific(key, lanes.get()) != 0) throw std::bad_alloc();
  return *lanes.release();
}

}  // namespace

Lane::Finish::~Finish() {
  if (result != nullptr) (*this)(client::Combiner::ClosedError());
}

Lane::Finish Lane::Expect(std::unique_ptr<Result> result) {
  ++expected_;
  return {shared_from_this(), std::move(result)};
}

void Lane::Arrive(std::unique_ptr<Result> result) {
  {
    const std::lock_guard lock(mutex_);
    arrived_.push_back(std::move(result));
  }
  combiner_->Signal(&seat_);
}

size_t Lane::Poll(absl::Duration wait) {
  if (expected_ == 0) return 0;
  // If the client is shut down, the results say so.
  combiner_
      ->Await(&seat_, std::chrono::steady_clock::now() +
                          absl::ToChronoNanoseconds(wait))
      .IgnoreError();
  std::vector<std::unique_ptr<Result>> arrived;
  {
    const std::lock_guard lock(mutex_);
    arrived.swap(arrived_);
  }
  expected_ -= arrived.size();
  for (std::unique_ptr<Result>& result : arrived) {
    if (is_orphan()) return 0;
    results.Deliver(std::move(result));
  }
  return arrived.size();
}

std::shared_ptr<Lane> Lanes::OfThisThread() const {
  ThreadLanes& lanes = LanesOfThisThread();
  for (const std::shared_ptr<Lane>& lane : lanes) {
    if (lane->is_of(combiner_.get())) return lane;
  }
  std::erase_if(lanes, [](const auto& lane) { return lane->is_orphan(); });
  auto added = std::make_shared<Lane>(combiner_);
  const std::lock_guard lock(mutex_);
  std::erase_if(all_, [](const auto& lane) { return lane.expired(); });
  all_.push_back(added);
  return lanes.emplace_back(std::move(added));
}

void Lanes::WakeAll() const {
  combiner_->Post([this] {
    const std::lock_guard lock(mutex_);
    for (const std::weak_ptr<Lane>& weak : all_) {
      if (const std::shared_ptr<Lane> lane = weak.lock()) lane->Wake();
    }
  });
  // A driver that sleeps in the engine sees a task only once a thread waits.
  client::Combiner::Seat seat;
  combiner_->Await(&seat, std::chrono::steady_clock::now()).IgnoreError();
}

}  // namespace whale::c
