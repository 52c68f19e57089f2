#include "client/readers/shared_reads.h"

#include <algorithm>
#include <utility>

#include "proto/wire.h"

namespace whale::client {
namespace {

// A reply costs each watch a little. So many watches pause after a reply that
// had nothing for them, and the next one covers more writes.
constexpr size_t kManyWatches = 8;
constexpr int64_t kIdleWatchPauseNs = 2'000'000;

// Reads that may not be filtered look for the header of a certain record.
uint8_t FlagsOf(const FeedFollower::Read& read) {
  if (!read.keys_only) return 0;
  return read.may_be_filtered ? wire::kKeysOnly : wire::kHeadersOnly;
}

}  // namespace

void SharedReads::Read(const FeedFollower::Read& read, Done done) {
  const Key key{read.shard,
                read.from,
                read.max_bytes,
                filter(read.keys_only).Generation(),
                read.may_be_shared ? 0 : ++lone_reads_,
                read.keys_only};
  Group& group = groups_[key];
  group.members.push_back(std::move(done));
  if (group.members.size() > 1) return;
  group.read = read;
  Gate& gate = gates_[read.shard];
  if (gate.holds == 0 || !read.may_be_shared) return Send(key);
  gate.waiting.push_back(key);
}

void SharedReads::Send(const Key& key) {
  const FeedFollower::Read& read = groups_[key].read;
  const bool waits = read.may_wait && waits_->Begin();
  core_->ReadLog(
      read.shard, read.from, read.max_bytes, timeout_ns_,
      [this, key, waits,
       sent_ns = core_->NowNs()](const OperationResult& result) {
        if (waits) waits_->End();
        OnReply(key, result, sent_ns);
      },
      waits ? wire::kMaxLogWaitMs : 0,
      read.may_be_filtered ? filter(read.keys_only).Current()
                           : std::string_view(),
      FlagsOf(read));
}

void SharedReads::OnReply(const Key& key, const OperationResult& result,
                          int64_t sent_ns) {
  Group group = std::move(groups_.extract(key).mapped());
  const uint32_t shard = group.read.shard;
  std::optional<FeedFollower::Parsed> parsed;
  const FeedFollower::Reply reply{.result = result,
                                  .map = core_->map(),
                                  .source = core_->SourceOf(shard),
                                  .now_ns = core_->NowNs(),
                                  .parsed = &parsed,
                                  .keys_only = group.read.keys_only};
  ++gates_[shard].holds;
  bool is_busy = false;
  for (Done& done : group.members) is_busy |= done(reply, sent_ns);
  if (is_busy || group.members.size() < kManyWatches) return Open(shard);
  core_->Sleep(kIdleWatchPauseNs,
               [this, shard](const OperationResult&) { Open(shard); });
}

void SharedReads::Open(uint32_t shard) {
  Gate& gate = gates_[shard];
  if (--gate.holds > 0) return;
  for (const Key& key : std::exchange(gate.waiting, {})) Send(key);
}

}  // namespace whale::client
