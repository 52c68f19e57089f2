#include "sim/follower.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "client/log_part.h"
#include "common/hash.h"
#include "common/placement.h"

namespace whale::sim {
namespace {

constexpr int64_t kMostBetweenReadsNs = 10 * kMillisecond;
constexpr int64_t kChangesTimeoutNs = 500 * kMillisecond;
// The least that a client asks for, so that parts end inside records.
constexpr uint64_t kLeastBytes = 8 << 10;

}  // namespace

Follower::Follower(Cluster* cluster, Workload* workload,
                   checkers::History* history, uint64_t seed)
    : cluster_(cluster),
      workload_(workload),
      history_(history),
      random_(seed),
      shards_(cluster->setup().shards),
      most_bytes_(kLeastBytes) {
  // Logs begin at segment 1.
  for (uint32_t s = 0; s < cluster->setup().shards; ++s) {
    shards_[s] = {.number = s,
                  .among = cluster->setup().shards,
                  .at = cluster->setup().segment_bytes};
  }
}

void Follower::ReadNext() {
  if (client_ == nullptr || random_.Chance(0.02)) {
    client_ = cluster_->AddClient();
  }
  const size_t shard = random_.Below(shards_.size());
  client_->core()->ReadLog(
      shards_[shard].number, shards_[shard].at, most_bytes_, kChangesTimeoutNs,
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
  shard.is_over |= absl::IsNotFound(result.status);
  if (!result.status.ok() || shard.is_over) return;
  client::LogPart part(shard.at, result.version + 1);
  const proto::Handover* handover =
      client::NextHandover(client_->core()->map(), shard.number, shard.at);
  shard.is_over = handover != nullptr && handover->child_lsn() == 0;
  if (shard.is_over) return;
  part.EndAt(handover);
  const absl::Status status =
      part.Read(result.value, [&shard](const logstore::RecordHeader& record) {
        shard.versions[std::string(KeyOf(record))] =
            logstore::IsTombstone(record) ? 0 : logstore::VersionOf(record);
      });
  shard.is_over |= absl::IsOutOfRange(status);
  if (absl::IsDataLoss(status)) problem_ = std::string(status.message());
  most_bytes_ = std::max(kLeastBytes, part.needed_bytes());
  shard.at = part.next();
  cluster_->world().Note(shard.at, number);
  if (!status.ok()) return;
  const bool is_current = shard.at == result.version + 1;
  if (handover != nullptr && part.has_reached_handover()) {
    shard.among = handover->child() + 1;
    Shard child = shard;
    child.number = handover->child();
    child.at = handover->child_lsn();
    shards_.push_back(std::move(child));
  }
  if (is_current) AddSnapshot(number, asked);
}

void Follower::AddSnapshot(size_t number, int64_t asked) {
  const Shard& shard = shards_[number];
  const KeyPlacement placement{.shards = shard.among,
                               .key_tags = cluster_->setup().key_tags,
                               .first_shards = cluster_->setup().shards};
  checkers::Snapshot snapshot{.lsn = shard.at, .asked = asked};
  for (const std::string& key : workload_->keys()) {
    if (placement.ShardOf(key, HashKey(key)).value() != shard.number) continue;
    const auto found = shard.versions.find(key);
    snapshot.keys[NameOfKey(key)] =
        found == shard.versions.end() ? 0 : found->second;
  }
  history_->AddSnapshot(std::move(snapshot));
  ++snapshots_;
}

}  // namespace whale::sim
