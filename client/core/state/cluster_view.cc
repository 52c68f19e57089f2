#include "client/core/state/cluster_view.h"

#include <algorithm>

#include "common/check.h"
#include "proto/shard_counts.h"

namespace whale::client {

Link* ClusterView::FindLink(uint32_t server) const {
  const auto found = links_by_server_.find(server);
  return found == links_by_server_.end() ? nullptr : found->second;
}

uint64_t ClusterView::SourceOf(uint32_t number) const {
  if (number >= shards_.size()) return 0;
  const Shard& shard = *shards_[number];
  // Each connection has a nonce of its own.
  return shard.epoch << 32 ^
         (shard.primary == nullptr ? 0 : shard.primary->asked.nonce);
}

Footprint ClusterView::footprint() const {
  Footprint seen{.map = map_};
  seen.seen_lsns.reserve(shards_.size());
  for (const auto& shard : shards_) seen.seen_lsns.push_back(shard->seen_lsn);
  return seen;
}

void ClusterView::Adopt(const proto::ClusterMap& map, int64_t now_ns) {
  WHALE_DCHECK(map.shards_size() > 0);
  map_ = map;
  map_wanted_ = false;
  map_ask_at_ns_ = now_ns;
  while (shards_.size() < static_cast<size_t>(map_.shards_size())) {
    const auto number = static_cast<uint16_t>(shards_.size());
    shards_.emplace_back(std::make_unique<Shard>())->number = number;
  }
  has_map_ = true;
  placement_ = PlacementOf(map_);
  // Session reads of a child must see what this client saw at its parent.
  for (const proto::Handover& handover : map_.handovers()) {
    if (handover.child() >= shards_.size()) continue;
    uint64_t& seen_lsn = shards_[handover.child()]->seen_lsn;
    seen_lsn = std::max(seen_lsn, handover.child_lsn());
  }
}

Link* ClusterView::FindOrAddLink(uint32_t server) {
  Link*& link = links_by_server_[server];
  if (link == nullptr) {
    link = links_.emplace_back(std::make_unique<Link>()).get();
    link->server = server;
  }
  return link;
}

}  // namespace whale::client
