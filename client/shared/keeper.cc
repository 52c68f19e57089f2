#include "client/shared/keeper.h"

#include <string>

#include "client/shared/no_cancel.h"
#include "common/check.h"
#include "common/quiet_thread.h"

namespace whale::client {

absl::Status Keeper::BeginJob() {
  if (!thread_.joinable()) {
    const absl::Status started = StartQuietThread([this] { Run(); }, &thread_);
    if (!started.ok()) {
      return absl::ResourceExhaustedError("cannot renew locks: " +
                                          std::string(started.message()));
    }
  }
  const std::lock_guard lock(mutex_);
  ++jobs_;
  changed_.notify_one();
  return absl::OkStatus();
}

void Keeper::EndJob() {
  std::unique_lock lock(mutex_);
  WHALE_CHECK(jobs_ > 0);
  if (--jobs_ > 0) return;
  lock.unlock();
  combiner_->Signal(&seat_);
}

void Keeper::Stop() {
  const NoCancel no_cancel;
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
    changed_.notify_one();
  }
  std::call_once(joined_, [this] {
    if (thread_.joinable()) thread_.join();
  });
}

void Keeper::Run() {
  do {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return jobs_ > 0 || is_stopped_; });
    if (is_stopped_) return;
  } while (combiner_->Await(&seat_, Combiner::Deadline::max()).ok());
}

}  // namespace whale::client
