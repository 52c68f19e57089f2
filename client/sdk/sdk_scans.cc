// Client::Scan, and the iterator over it.
#include <algorithm>
#include <memory>
#include <utility>

#include "absl/time/clock.h"
#include "client/sdk/sdk_impl.h"
#include "proto/wire.h"
#include "whale/scan.h"

namespace whale {
namespace {

// A shard's clock may be far off, and the moments that it tells are then
// estimated from the TTLs, as those of gets are. A TTL counts from the arrival
// of its page, which may have been at any time since the call has `begun`.
void CorrectExpiries(absl::Time begun, absl::StatusOr<ScanResult>* result) {
  if (!result->ok()) return;
  const absl::Duration skew = absl::Milliseconds(wire::kMaxClockSkewMs);
  const absl::Time now = absl::Now();
  for (ScanEntry& entry : (*result)->entries) {
    if (!entry.lifetime || !entry.expires ||
        *entry.lifetime == absl::InfiniteDuration()) {
      continue;
    }
    const absl::Time read_at = *entry.expires - *entry.lifetime;
    if (read_at < begun - skew || read_at > now + skew) {
      entry.expires = now + *entry.lifetime;
    }
  }
}

}  // namespace

absl::StatusOr<ScanResult> Client::Scan(const ScanOptions& options) {
  absl::StatusOr<ScanResult> result;
  bool is_done = false;
  const absl::Time begun = absl::Now();
  impl_->current_core().Scan(options, impl_->TimeoutNs(options.timeout),
                             [&](absl::StatusOr<ScanResult>&& arrived) {
                               result = std::move(arrived);
                               is_done = true;
                             });
  impl_->StepUntil([&is_done] { return is_done; }, INT64_MAX);
  CorrectExpiries(begun, &result);
  return result;
}

void Client::ScanAsync(const ScanOptions& options, ScanDone done) {
  auto result = std::make_shared<absl::StatusOr<ScanResult>>();
  Impl::Done in_poll =
      impl_->Later([result, begun = absl::Now(), done = std::move(done)](
                       const client::OperationResult&) mutable {
        CorrectExpiries(begun, result.get());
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
