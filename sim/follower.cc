#include "sim/follower.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/hash.h"
#include "common/placement.h"
#include "sim/network/page_timeout.h"

namespace whale::sim {
namespace {

constexpr int64_t kMostBetweenReadsNs = 10 * kMillisecond;
// The least that a client asks for, so that parts end inside records.
constexpr uint64_t kLeastBytes = 8 << 10;

}  // namespace

Follower::Follower(Cluster* cluster, Workload* workload,
                   checkers::History* history, uint64_t seed)
    : cluster_(cluster),
      workload_(workload),
      history_(history),
      random_(seed),
      // Logs begin at segment 1.
      feeds_(cluster->setup().shards, cluster->setup().segment_bytes),
      shards_(cluster->setup().shards, {.among = cluster->setup().shards}),
      most_bytes_(kLeastBytes) {}

void Follower::ReadNext() {
  if (client_ == nullptr || random_.Chance(0.02)) {
    client_ = cluster_->AddClient();
  }
  const size_t shard = random_.Below(shards_.size());
  const client::FeedFollower::Read read = feeds_.NextRead(shard);
  client_->core()->ReadLog(
      read.shard, read.from, most_bytes_, PageTimeoutNs(*cluster_),
      [this, shard, asked = workload_->Stamp(),
       alive = alive_](const client::OperationResult& result) {
        if (!*alive) return;
        Take(shard, asked, result);
        const auto pause =
            static_cast<int64_t>(random_.Below(kMostBetweenReadsNs));
        cluster_->world().After(pause, [this, alive] {
          if (*alive) ReadNext();
        });
      });
  client_->Wake();
}

void Follower::Take(size_t number, int64_t asked,
                    const client::OperationResult& result) {
  Shard& shard = shards_[number];
  if (shard.is_over ||
      (!result.status.ok() && !absl::IsNotFound(result.status)))
    return;
  // One source: these clusters are never put back to an earlier state.
  const auto progress = feeds_.Take(
      number, {.result = result, .map = client_->core()->map()},
      [&shard](const logstore::RecordHeader& record) {
        shard.versions[std::string(KeyOf(record))] =
            logstore::IsTombstone(record) ? 0 : logstore::VersionOf(record);
      });
  const absl::Status& status = progress.status();
  shard.is_over = absl::IsOutOfRange(status);
  if (absl::IsDataLoss(status) || client::FeedFollower::IsUndone(status)) {
    problem_ = std::string(status.message());
  }
  if (!result.status.ok()) return;
  most_bytes_ =
      std::max(kLeastBytes, progress.ok() ? progress->needed_bytes : 0);
  cluster_->world().Note(feeds_.position(number), number);
  if (!progress.ok()) return;
  if (feeds_.size() > shards_.size()) {
    shard.among = feeds_.shard(shards_.size()) + 1;
    shards_.emplace_back(shard);
  }
  if (progress->is_current) AddSnapshot(number, asked);
}

void Follower::AddSnapshot(size_t number, int64_t asked) {
  const Shard& shard = shards_[number];
  const KeyPlacement placement{.shards = shard.among,
                               .key_tags = cluster_->setup().key_tags,
                               .first_shards = cluster_->setup().shards};
  checkers::Snapshot snapshot{.lsn = feeds_.position(number), .asked = asked};
  for (const std::string& key : workload_->keys()) {
    if (placement.ShardOf(key, HashKey(key)).value() != feeds_.shard(number))
      continue;
    const auto found = shard.versions.find(key);
    snapshot.keys[NameOfKey(key)] =
        found == shard.versions.end() ? 0 : found->second;
  }
  history_->AddSnapshot(std::move(snapshot));
  ++snapshots_;
}

}  // namespace whale::sim
