// Client::Scan, and the iterator over it.
#include <algorithm>
#include <memory>
#include <utility>

#include "client/sdk/sdk_impl.h"
#include "whale/scan.h"

namespace whale {

absl::StatusOr<ScanResult> Client::Scan(const ScanOptions& options) {
  absl::StatusOr<ScanResult> result;
  bool is_done = false;
  impl_->current_core().Scan(options, impl_->TimeoutNs(options.timeout),
                             [&](absl::StatusOr<ScanResult>&& arrived) {
                               result = std::move(arrived);
                               is_done = true;
                             });
  impl_->StepUntil([&is_done] { return is_done; }, INT64_MAX);
  return result;
}

void Client::ScanAsync(const ScanOptions& options, ScanDone done) {
  auto result = std::make_shared<absl::StatusOr<ScanResult>>();
  Impl::Done in_poll = impl_->Later(
      [result, done = std::move(done)](const client::OperationResult&) mutable {
        done(std::move(*result));
      });
  impl_->current_core().Scan(options, impl_->TimeoutNs(options.timeout),
                             [result, in_poll = std::move(in_poll)](
                                 absl::StatusOr<ScanResult>&& arrived) mutable {
                               *result = std::move(arrived);
                               in_poll(client::OperationResult());
                             });
}

void ScanRange::Advance() {
  constexpr uint64_t kEntriesPerCall = 1000;
  while (taken_ == entries_.size()) {
    is_over_ = left_ == 0;
    if (is_over_) return;
    options_.limit = std::min(left_, kEntriesPerCall);
    absl::StatusOr<ScanResult> result = scan_(options_);
    if (!result.ok()) {
      left_ = 0;
      current_ = std::move(result).status();
      return;
    }
    left_ = result->next.empty() ? 0 : left_ - result->entries.size();
    options_.start = std::move(result->next);
    entries_ = std::move(result->entries);
    taken_ = 0;
  }
  current_ = std::move(entries_[taken_++]);
}

}  // namespace whale
