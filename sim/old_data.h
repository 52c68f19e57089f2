// Gives a stopped cluster the store and the pools of an old cluster version.
//
// Each version has only given a meaning to bytes that were zero, so clearing
// those bytes yields its format (docs/internals/formats.md). Records and cells
// stay as they are.
//
// Thread-safety: none.
#ifndef WHALE_SIM_OLD_DATA_H_
#define WHALE_SIM_OLD_DATA_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <vector>

#include "common/check.h"
#include "common/version.h"
#include "logstore/pool_layout.h"
#include "sim/cluster.h"

namespace whale::sim {

// The first versions that store each of these.
inline constexpr uint32_t kLossMarksFrom = 13;
inline constexpr uint32_t kPeerLeasesFrom = 13;
inline constexpr uint32_t kEpochIdsFrom = 15;
inline constexpr uint32_t kPoolReplicasFrom = 16;

inline void DropEpochIds(const logstore::Geometry& geometry, std::byte* pool) {
  const logstore::PoolLayout layout = logstore::LayoutOf(geometry);
  for (uint32_t number = 0; number < geometry.shard_count; ++number) {
    const ShardId shard(number);
    std::byte* const first = pool + layout.State(shard, 0);
    std::byte* const second = pool + layout.State(shard, 1);
    logstore::StoredShardState stored =
        logstore::ReadState(shard, first, second).value();
    stored.state.lineage.clear();
    stored.state.is_learner = false;
    logstore::StatePage page;
    logstore::FillState(shard, stored.state, stored.generation + 1, &page);
    for (std::byte* const copy : {first, second})
      std::memcpy(copy, &page, sizeof(page));
  }
}

// REQUIRES: the server is down, and its cluster was never split.
inline void MakePoolOld(uint32_t version, ServerNode* server) {
  WHALE_CHECK(!server->running());
  SimMemory& memory = *server->memory();
  std::vector<std::byte> pool(memory.base(),
                              memory.base() + memory.length_bytes());
  const logstore::Superblock found = logstore::ReadSuperblock(pool).value();
  WHALE_CHECK(!found.counts.was_split());
  logstore::SuperblockPage page;
  logstore::FillSuperblock(found.geometry, version, found.generation + 1, &page,
                           found.counts,
                           version >= kLossMarksFrom ? found.loss_mark : 0,
                           version >= kPoolReplicasFrom ? found.replicas : 0);
  for (const uint64_t offset : {uint64_t{0}, logstore::kPageBytes})
    std::memcpy(&pool[offset], &page, sizeof(page));
  if (version < kEpochIdsFrom) DropEpochIds(found.geometry, pool.data());
  memory.Replace(pool);
}

// An empty store stays empty. REQUIRES: all processes are down.
inline void MakeClusterOld(uint32_t version, Cluster* cluster) {
  WHALE_CHECK(version >= kOldestStoredVersion &&
              version < kReleaseVersions.oldest);
  WHALE_CHECK(!cluster->coordinator().running());
  for (size_t i = 0; i < cluster->server_count(); ++i)
    MakePoolOld(version, &cluster->server(i));
  if (cluster->store().state() == nullptr) return;
  proto::StoredState state = *cluster->store().state();
  state.set_cluster_version(version);
  for (proto::StoredShard& shard : *state.mutable_shards()) {
    if (version < kPeerLeasesFrom) shard.clear_peer_lease_us();
    if (version < kEpochIdsFrom) shard.clear_lineage();
  }
  cluster->store().PutBack(state);
}

}  // namespace whale::sim

#endif  // WHALE_SIM_OLD_DATA_H_
