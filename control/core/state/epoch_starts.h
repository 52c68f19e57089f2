// Where the last epochs of a shard began. By them, clients notice that the
// cluster was put back to a snapshot (client/base/footprint.h).
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_STATE_EPOCH_STARTS_H_
#define WHALE_CONTROL_CORE_STATE_EPOCH_STARTS_H_

#include <algorithm>

#include "proto/control.pb.h"
#include "proto/stored.pb.h"

namespace whale::control {

inline constexpr int kMaxForgottenEpochs = 8;
inline constexpr int kMaxEpochsInMap = 16;

// Call it before the entries below `first_kept` leave the shard's history.
inline void RememberEpochStarts(uint64_t first_kept,
                                proto::StoredShard* shard) {
  auto* const forgotten = shard->mutable_forgotten_history();
  for (const proto::EpochStart& entry : shard->history()) {
    if (entry.epoch() < first_kept) *forgotten->Add() = entry;
  }
  forgotten->DeleteSubrange(
      0, std::max(0, forgotten->size() - kMaxForgottenEpochs));
}

inline void AddEpochStarts(const proto::StoredState& state,
                           proto::ClusterMap* map) {
  for (int s = 0; s < std::min(map->shards_size(), state.shards_size()); ++s) {
    auto* const starts = map->mutable_shards(s)->mutable_epoch_starts();
    *starts = state.shards(s).forgotten_history();
    starts->MergeFrom(state.shards(s).history());
    starts->DeleteSubrange(0, std::max(0, starts->size() - kMaxEpochsInMap));
  }
}

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_STATE_EPOCH_STARTS_H_
