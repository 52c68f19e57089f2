#include "control/coordinator/store_worker.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"

namespace whale::control {
namespace {

// A store that fails at once must not be called non-stop.
constexpr absl::Duration kWriteAgainPause = absl::Milliseconds(50);
constexpr absl::Duration kStateCheckPause = absl::Seconds(2);

}  // namespace

StoreWorker::StoreWorker(ConfigStore* store, uint64_t revision,
                         OnCheck on_check)
    : store_(store),
      on_check_(std::move(on_check)),
      revision_(revision),
      thread_([this] { Run(); }),
      checker_(kStateCheckPause, [this] { Check(); }) {}

void StoreWorker::Write(StoreState write,
                        absl::AnyInvocable<void(absl::Status)> done) {
  Call([this, write = std::move(write),
        done = std::move(done)](ConfigStore* store) mutable {
    if (store == nullptr) return;
    if (has_failed_) absl::SleepFor(kWriteAgainPause);
    absl::Status status =
        store->CompareAndSwap(write.expected_revision, write.state);
    has_failed_ = !status.ok();
    if (status.ok()) revision_ = write.state.revision();
    done(std::move(status));
  });
}

void StoreWorker::Call(absl::AnyInvocable<void(ConfigStore*)> call) {
  {
    const std::lock_guard lock(mutex_);
    calls_.push_back(std::move(call));
  }
  changed_.notify_one();
}

void StoreWorker::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  checker_.Stop();
  if (thread_.joinable()) thread_.join();
}

void StoreWorker::Run() {
  while (true) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stopping_ || !calls_.empty(); });
    if (calls_.empty()) return;
    auto call = std::move(calls_.front());
    calls_.pop_front();
    ConfigStore* const store = stopping_ ? nullptr : store_;
    lock.unlock();
    call(store);
  }
}

// Writes continue during the read, and one may have happened without a reply.
void StoreWorker::Check() {
  const uint64_t min_revision = revision_;
  const absl::StatusOr<uint64_t> found = store_->Revision();
  if (!found.ok()) {
    if (absl::IsDataLoss(found.status())) on_check_(found.status());
  } else if (*found >= min_revision && *found <= revision_ + 1) {
    on_check_(absl::OkStatus());
  } else {
    on_check_(absl::AbortedError(absl::StrCat(
        "the state in ", store_->Name(), " was replaced: it has revision ",
        *found, " instead of ", min_revision, ", and is loaded again")));
  }
}

}  // namespace whale::control
