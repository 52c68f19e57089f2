// ShardCounts (common/hash_range.h) in messages and in the stored state.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_SHARD_COUNTS_H_
#define WHALE_PROTO_SHARD_COUNTS_H_

#include <algorithm>
#include <cstdint>

#include "common/hash_range.h"
#include "common/placement.h"
#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale {

inline ShardCounts CountsOf(const proto::ShardCounts& message) {
  return {.first = message.first(),
          .named = message.named(),
          .routed = message.routed(),
          .kept = message.kept()};
}

// Leaves the field out for a cluster that was never split.
template <typename Message>
void SetShardCounts(const ShardCounts& counts, Message* message) {
  if (!counts.was_split()) return;
  proto::ShardCounts* field = message->mutable_shard_counts();
  field->set_first(counts.first);
  field->set_named(counts.named);
  field->set_routed(counts.routed);
  field->set_kept(counts.kept);
}

// A map without shards counts as one of a single shard.
inline ShardCounts CountsOf(const proto::ClusterMap& map) {
  return map.has_shard_counts() ? CountsOf(map.shard_counts())
                                : ShardCounts::Unsplit(static_cast<uint32_t>(
                                      std::max(1, map.shards_size())));
}

inline ShardCounts CountsOf(const proto::StoredState& state) {
  return state.has_shard_counts() ? CountsOf(state.shard_counts())
                                  : ShardCounts::Unsplit(state.shard_count());
}

inline KeyPlacement PlacementOf(const proto::ClusterMap& map) {
  const ShardCounts counts = CountsOf(map);
  return {.shards = counts.routed,
          .key_tags = map.key_tags(),
          .first_shards = counts.was_split() ? counts.first : 0};
}

}  // namespace whale

#endif  // WHALE_PROTO_SHARD_COUNTS_H_
