#include "control/coordinator/store_worker.h"

#include <stop_token>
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
  thread_.Add(
      [this, call = std::move(call)](const std::stop_token& stop) mutable {
        call(stop.stop_requested() ? nullptr : store_);
      });
}

void StoreWorker::Stop() {
  // If the store hangs, the checker takes long to stop. No further call may
  // begin to wait for the store in that time.
  thread_.RequestStop();
  checker_.Stop();
  thread_.Stop();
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
