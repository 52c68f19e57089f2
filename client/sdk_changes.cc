// Client::ReadChanges: parts of a shard's log become changes.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "client/log_part.h"
#include "client/sdk_impl.h"
#include "common/cluster_clock.h"
#include "common/reserved_keys.h"
#include "common/status_macros.h"
#include "logstore/record.h"
#include "proto/wire.h"

namespace whale {
namespace {

using client::OperationResult;

Change ToChange(const logstore::RecordHeader& record, uint64_t shard_ms) {
  Change change{.key = std::string(logstore::KeyOf(record)),
                .version = logstore::VersionOf(record)};
  if (logstore::IsTombstone(record)) return change;
  change.value = std::string(logstore::ValueOf(record));
  change.typed = logstore::IsTyped(record);
  if (const uint64_t expiry = logstore::ExpiryOf(record); expiry != 0) {
    change.expires = absl::FromUnixMillis(
        ExpiryAsUnixMs(expiry, shard_ms, absl::ToUnixMillis(absl::Now())));
  }
  return change;
}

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
  uint64_t last_batch = 0;  // the head of the last change's batch
  WHALE_RETURN_IF_ERROR(
      part.Read(result.value, [&](const logstore::RecordHeader& record) {
        if (!options.with_reserved && IsReservedKey(logstore::KeyOf(record))) {
          return;
        }
        const uint64_t batch = logstore::IsMember(record) ? record.request : 0;
        if (std::exchange(last_batch, batch) == batch && batch != 0) {
          changes.changes.back().batch_continues = true;
        }
        changes.changes.push_back(ToChange(record, result.lifetime_ms));
      }));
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
  auto convert = [this, options, most_bytes, done = std::move(done)](
                     const OperationResult& result) mutable {
    uint64_t needed_bytes = 0;
    absl::StatusOr<ChangesResult> changes =
        ToChanges(options, core_.map(), result, &needed_bytes);
    if (needed_bytes <= most_bytes) {
      done(std::move(changes));
    } else {
      StartReadChanges(options, needed_bytes, std::move(done));
    }
  };
  core_.ReadLog(options.shard, options.from, most_bytes, timeout_ns_,
                Later(std::move(convert)), WaitMs(options));
}

absl::StatusOr<ChangesResult> Client::ReadChanges(
    const ChangesOptions& options) {
  uint64_t most_bytes = client::kLogPartBytes;
  while (true) {
    const OperationResult part = impl_->Await([&](Impl::Done&& done) {
      impl_->core().ReadLog(options.shard, options.from, most_bytes,
                            impl_->timeout_ns(), std::move(done),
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
