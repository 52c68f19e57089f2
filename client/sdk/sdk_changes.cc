// Client::ReadChanges: parts of a shard's log become changes.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/base/log_part.h"
#include "client/readers/changes.h"
#include "client/sdk/sdk_impl.h"
#include "common/status_macros.h"
#include "logstore/record.h"
#include "proto/wire.h"

namespace whale {
namespace {

using client::OperationResult;

// So many reads that wait may each hold a part of the client's buffer.
constexpr size_t kMaxBufferedWaits = 8;

uint64_t WaitMs(const ChangesOptions& options) {
  const absl::Duration wait =
      std::clamp(options.wait, absl::ZeroDuration(),
                 absl::Milliseconds(wire::kMaxLogWaitMs));
  return static_cast<uint64_t>(
      absl::ToInt64Milliseconds(absl::Ceil(wait, absl::Milliseconds(1))));
}

// Sets `needed_bytes` as LogPart does.
absl::StatusOr<ChangesResult> ToChanges(const ChangesOptions& options,
                                        const proto::ClusterMap& map,
                                        const OperationResult& result,
                                        uint64_t* needed_bytes) {
  if (absl::IsNotFound(result.status)) return client::ChangesAreGone();
  if (!result.status.ok()) return result.status;
  ChangesResult changes{.end = result.version + 1};
  client::LogPart part(options.from, changes.end);
  const proto::Handover* handover =
      client::NextHandover(map, options.shard, options.from);
  // The store was recovered, and nobody knows where the child's changes begin.
  if (handover != nullptr && handover->child_lsn() == 0) {
    return client::ChangesAreGone();
  }
  part.EndAt(handover);
  client::ChangeCollector collector{.with_reserved = options.with_reserved,
                                    .shard_ms = result.lifetime_ms};
  WHALE_RETURN_IF_ERROR(part.Read(
      result.value,
      [&](const logstore::RecordHeader& record) { collector.Add(record); }));
  changes.changes = std::move(collector.changes);
  changes.next = part.next();
  *needed_bytes = part.needed_bytes();
  if (handover == nullptr || !part.has_reached_handover()) return changes;
  if (!options.follows_splits) {
    return absl::FailedPreconditionError(absl::StrCat(
        "shard ", options.shard,
        " was split, and half of its keys are in shard ", handover->child(),
        " now: set `follows_splits`, and read both"));
  }
  changes.child = handover->child();
  changes.child_from = handover->child_lsn();
  return changes;
}

}  // namespace

void Client::Impl::StartReadChanges(const ChangesOptions& options,
                                    uint64_t most_bytes, ChangesDone done) {
  const bool waits = WaitMs(options) != 0 && log_waits_.Begin();
  if (waits && log_waits_.count() > kMaxBufferedWaits) most_bytes = 0;
  auto convert = [this, options, most_bytes, waits, done = std::move(done)](
                     const OperationResult& result) mutable {
    if (waits) log_waits_.End();
    uint64_t needed_bytes = 0;
    absl::StatusOr<ChangesResult> changes =
        ToChanges(options, core_.map(), result, &needed_bytes);
    if (needed_bytes <= most_bytes) {
      done(std::move(changes));
    } else {
      ChangesOptions at_once = options;
      at_once.wait = absl::ZeroDuration();
      StartReadChanges(at_once, needed_bytes, std::move(done));
    }
  };
  core_.ReadLog(options.shard, options.from, most_bytes,
                TimeoutNs(options.timeout), Later(std::move(convert)),
                waits ? WaitMs(options) : 0);
}

absl::StatusOr<ChangesResult> Client::ReadChanges(
    const ChangesOptions& options) {
  uint64_t most_bytes = client::kLogPartBytes;
  while (true) {
    const OperationResult part = impl_->Await([&](Impl::Done&& done) {
      impl_->core().ReadLog(options.shard, options.from, most_bytes,
                            impl_->TimeoutNs(options.timeout), std::move(done),
                            WaitMs(options));
    });
    uint64_t needed_bytes = 0;
    absl::StatusOr<ChangesResult> changes =
        ToChanges(options, impl_->core().map(), part, &needed_bytes);
    if (needed_bytes <= most_bytes) return changes;
    most_bytes = needed_bytes;
  }
}

void Client::ReadChangesAsync(const ChangesOptions& options, ChangesDone done) {
  impl_->StartReadChanges(options, client::kLogPartBytes, std::move(done));
}

}  // namespace whale
