#include "client/lock/free_signal.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "client/base/log_part.h"
#include "common/hash.h"
#include "proto/shard_counts.h"

namespace whale::client {
namespace {

// Not every read can wait at its server, and the name of a lock may be the
// prefix of busy keys.
constexpr int64_t kFreeSignalPauseNs = 100'000'000;

}  // namespace

std::shared_ptr<FreeSignal> FreeSignals::Add(const std::string& key,
                                             uint64_t watermark,
                                             absl::AnyInvocable<void()> run) {
  auto signal = std::make_shared<FreeSignal>(
      FreeSignal{reads_->filter().Add(key), watermark, std::move(run)});
  Read(ShardOf(*signal), watermark, {signal});
  return signal;
}

uint32_t FreeSignals::ShardOf(const FreeSignal& signal) const {
  const std::string& key = *signal.key;
  return PlacementOf(core_->map()).ShardOf(key, HashKey(key)).value();
}

void FreeSignals::Read(uint32_t shard, uint64_t from, const Group& group) {
  const ReadKey key{shard, from, reads_->filter().Generation()};
  const auto [read, is_new] = reading_.try_emplace(key);
  read->second.insert(read->second.end(), group.begin(), group.end());
  if (!is_new) return;
  reads_->Read({.shard = shard,
                .from = from,
                .may_wait = true,
                .may_be_shared = true,
                .may_be_filtered = true},
               [this, key](const FeedFollower::Reply& reply, int64_t sent_ns) {
                 return OnReply(key, reply.result, sent_ns);
               });
}

bool FreeSignals::OnReply(const ReadKey& key, const OperationResult& result,
                          int64_t sent_ns) {
  const Group group = std::move(reading_.extract(key).mapped());
  const uint32_t shard = std::get<0>(key);
  const uint64_t committed = result.version + 1;
  LogPart part(std::get<1>(key), committed);
  absl::flat_hash_map<std::string, uint64_t> deleted_at;
  const auto look = [&](const logstore::RecordHeader& record) {
    if (!logstore::IsTombstone(record)) return;
    deleted_at[std::string(logstore::KeyOf(record))] = record.lsn;
  };
  const bool is_current = result.status.ok() &&
                          part.Read(result.value, look).ok() &&
                          part.next() == committed;
  bool has_signaled = false;
  for (const auto& weak : group) {
    const auto signal = weak.lock();
    if (!signal) continue;
    const auto deleted = deleted_at.find(*signal->key);
    if (deleted != deleted_at.end() && deleted->second >= signal->from) {
      has_signaled = true;
      signal->run();
      continue;
    }
    signal->from = is_current && ShardOf(*signal) == shard ? committed : 0;
    if (!pausing_.contains(shard)) {
      core_->Sleep(sent_ns + kFreeSignalPauseNs - core_->NowNs(),
                   [this, shard](const OperationResult&) { EndPause(shard); });
    }
    pausing_[shard].push_back(weak);
  }
  return has_signaled;
}

// All continue at the earliest position. On a busy shard, reads that began
// apart would never meet by themselves.
void FreeSignals::EndPause(uint32_t shard) {
  const Group paused = std::move(pausing_.extract(shard).mapped());
  Group group;
  uint64_t from = UINT64_MAX;
  for (const auto& weak : paused) {
    const auto signal = weak.lock();
    if (!signal) continue;
    if (signal->from == 0) {
      signal->run();
    } else {
      from = std::min(from, signal->from);
      group.push_back(weak);
    }
  }
  if (!group.empty()) Read(shard, from, group);
}

}  // namespace whale::client
