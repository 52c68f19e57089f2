#include "client/lock/free_signal.h"

#include <utility>

#include "client/log_part.h"
#include "common/hash.h"
#include "proto/shard_counts.h"

namespace whale::client {
namespace {

// Not every read can wait at its server, and the name of a lock may be the
// prefix of busy keys.
constexpr int64_t kFreeSignalPauseNs = 100'000'000;

}  // namespace

FreeSignal::FreeSignal(Core* core, SharedReads* reads, const std::string& key,
                       absl::AnyInvocable<void()> signal)
    : core_(core),
      reads_(reads),
      key_(reads->filter().Add(key)),
      shard_(ShardOfKey()),
      signal_(std::move(signal)) {}

uint32_t FreeSignal::ShardOfKey() const {
  return PlacementOf(core_->map()).ShardOf(*key_, HashKey(*key_)).value();
}

void FreeSignal::ReadFrom(uint64_t watermark) {
  reads_->Read({.shard = shard_,
                .from = watermark,
                .may_wait = true,
                .may_be_shared = true,
                .may_be_filtered = true},
               [weak = weak_from_this(), watermark](
                   const FeedFollower::Reply& reply, int64_t sent_ns) {
                 const auto self = weak.lock();
                 return self && self->OnReply(watermark, reply.result, sent_ns);
               });
}

bool FreeSignal::OnReply(uint64_t from, const OperationResult& result,
                         int64_t sent_ns) {
  const uint64_t committed = result.version + 1;
  LogPart part(from, committed);
  bool is_deleted = false;
  const auto look = [&](const logstore::RecordHeader& record) {
    is_deleted |=
        logstore::IsTombstone(record) && logstore::KeyOf(record) == *key_;
  };
  const bool is_current = result.status.ok() &&
                          part.Read(result.value, look).ok() &&
                          part.next() == committed && ShardOfKey() == shard_;
  if (is_deleted) {
    signal_();
    return true;
  }
  core_->Sleep(
      sent_ns + kFreeSignalPauseNs - core_->NowNs(),
      [weak = weak_from_this(), is_current, committed](const OperationResult&) {
        const auto self = weak.lock();
        if (!self) return;
        is_current ? self->ReadFrom(committed) : self->signal_();
      });
  return false;
}

}  // namespace whale::client
