// Tells the facts in a map from the coordinator's suspicions.
//
// A shard that is active in a newer epoch has certainly left the old one. But
// if a map only calls a shard inactive, the coordinator may be the one that is
// cut off, and the servers may still reply to this client.
//
// Thread-safety: pure functions.
#ifndef WHALE_CLIENT_BASE_NEW_EPOCHS_H_
#define WHALE_CLIENT_BASE_NEW_EPOCHS_H_

#include <algorithm>

#include "proto/control.pb.h"

namespace whale::client {

// Returns true if a shard serves in `map`, and in a later epoch than in
// `known`.
inline bool HasNewEpoch(const proto::ClusterMap& map,
                        const proto::ClusterMap& known) {
  for (int s = 0; s < std::min(map.shards_size(), known.shards_size()); ++s) {
    const proto::ShardEntry& before = known.shards(s);
    if (map.shards(s).active() &&
        (map.shards(s).epoch() > before.epoch() ||
         (map.shards(s).epoch() == before.epoch() && !before.active()))) {
      return true;
    }
  }
  return false;
}

// Returns `map`, in which the shards that it calls inactive, and the servers
// that it omits, are as in `known`. If there are any such shards, the result
// has the version of `known`, so that `map` itself still counts as news.
inline proto::ClusterMap WithoutSuspicions(proto::ClusterMap map,
                                           const proto::ClusterMap& known) {
  bool is_mixed = false;
  for (int s = 0; s < std::min(map.shards_size(), known.shards_size()); ++s) {
    if (map.shards(s).active() || !known.shards(s).active()) continue;
    *map.mutable_shards(s) = known.shards(s);
    is_mixed = true;
  }
  if (!is_mixed) return map;
  map.set_version(known.version());
  for (const proto::ServerEntry& server : known.servers()) {
    if (std::ranges::count(map.servers(), server.server_id(),
                           &proto::ServerEntry::server_id) == 0) {
      *map.add_servers() = server;
    }
  }
  return map;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_NEW_EPOCHS_H_
