#include "client/base/footprint.h"

#include <algorithm>

#include "proto/shard_counts.h"

namespace whale::client {
namespace {

// No snapshot has a running process.
bool HasSurvivor(const proto::ClusterMap& known, const proto::ClusterMap& map) {
  return std::ranges::any_of(known.servers(), [&map](const auto& before) {
    return before.incarnation() != 0 &&
           std::ranges::any_of(map.servers(), [&before](const auto& now) {
             return now.server_id() == before.server_id() &&
                    now.incarnation() == before.incarnation();
           });
  });
}

bool HasOtherStart(const proto::ShardEntry& known,
                   const proto::EpochStart& epoch) {
  return std::ranges::any_of(known.epoch_starts(), [&epoch](const auto& own) {
    return own.epoch() == epoch.epoch() && own.start() != epoch.start();
  });
}

// REQUIRES: none of the servers that the client knows still runs.
Continuity ContinuityOfShard(const proto::ShardEntry& known, uint64_t seen_lsn,
                             const proto::ShardEntry& entry) {
  for (const proto::EpochStart& epoch : entry.epoch_starts()) {
    if (epoch.epoch() > known.epoch() ? epoch.start() < seen_lsn
                                      : HasOtherStart(known, epoch)) {
      return entry.active() ? Continuity::kUndone : Continuity::kUnknown;
    }
  }
  if (entry.epoch() > known.epoch()) return Continuity::kContinues;
  if (!entry.active()) return Continuity::kUnknown;
  // Only a map in which the shard serves is sure to name its processes.
  return entry.epoch() < known.epoch() || known.active()
             ? Continuity::kEarlier
             : Continuity::kContinues;
}

}  // namespace

Continuity ContinuityOf(const Footprint& seen, const proto::ClusterMap& map) {
  Continuity worst = Continuity::kContinues;
  if (HasSurvivor(seen.map, map)) return worst;
  // The child of an unfinished split may begin again.
  const size_t shards =
      std::min<size_t>(seen.seen_lsns.size(), CountsOf(seen.map).kept);
  for (size_t shard = 0; shard < shards; ++shard) {
    if (seen.seen_lsns[shard] == 0) continue;
    const auto index = static_cast<int>(shard);
    if (index < map.shards_size()) {
      worst = std::max(
          worst, ContinuityOfShard(seen.map.shards(index),
                                   seen.seen_lsns[shard], map.shards(index)));
    } else {
      const bool serves =
          std::ranges::any_of(map.shards(), &proto::ShardEntry::active);
      worst =
          std::max(worst, serves ? Continuity::kEarlier : Continuity::kUnknown);
    }
  }
  return worst;
}

}  // namespace whale::client
