// The newest map with its servers and shards, and whether a newer one is
// wanted.
//
// Links and shards are only added, so pointers to them stay valid.
//
// Thread-safety: that of its core.
#ifndef WHALE_CLIENT_CORE_STATE_CLUSTER_VIEW_H_
#define WHALE_CLIENT_CORE_STATE_CLUSTER_VIEW_H_

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/base/footprint.h"
#include "client/core/state/link.h"
#include "client/core/state/shard.h"
#include "common/check.h"
#include "common/placement.h"
#include "proto/control.pb.h"

namespace whale::client {

class ClusterView {
 public:
  bool has_map() const { return has_map_; }
  const proto::ClusterMap& map() const { return map_; }
  const KeyPlacement& placement() const { return placement_; }
  const std::vector<std::unique_ptr<Link>>& links() const { return links_; }
  const std::vector<std::unique_ptr<Shard>>& shards() const { return shards_; }
  Shard* ShardOf(std::string_view key, uint64_t key_hash) const {
    WHALE_DCHECK(has_map_);
    return shards_[placement_.ShardOf(key, key_hash).value()].get();
  }
  Link* FindLink(uint32_t server) const;
  uint64_t SourceOf(uint32_t number) const;
  Footprint footprint() const;

  // Adds the map's new shards. The caller fills them in, and the links.
  void Adopt(const proto::ClusterMap& map, int64_t now_ns);
  Link* FindOrAddLink(uint32_t server);

  void WantMap() { map_wanted_ = true; }
  void WantNoMap() { map_wanted_ = false; }
  void PauseRequestsUntil(int64_t at_ns) { map_ask_at_ns_ = at_ns; }
  int64_t next_request_ns() const {
    return map_wanted_ ? map_ask_at_ns_ : INT64_MAX;
  }
  // When the oldest request was sent that no coordinator has replied to, for a
  // map or for a ticket. INT64_MAX: there is none.
  int64_t unanswered_since_ns() const { return unanswered_since_ns_; }
  void OnAsked(int64_t now_ns) {
    unanswered_since_ns_ = std::min(unanswered_since_ns_, now_ns);
  }
  // The same only for tickets, which a coordinator does not hold back.
  int64_t ticket_unanswered_since_ns() const {
    return ticket_unanswered_since_ns_;
  }
  void OnAskedForTicket(int64_t now_ns) {
    OnAsked(now_ns);
    ticket_unanswered_since_ns_ = std::min(ticket_unanswered_since_ns_, now_ns);
  }
  void OnCoordinatorReply(int64_t sent_ns) {
    if (sent_ns < unanswered_since_ns_) return;
    unanswered_since_ns_ = ticket_unanswered_since_ns_ = INT64_MAX;
  }
  const absl::Status& coordinator_error() const { return coordinator_error_; }
  void set_coordinator_error(absl::Status error) {
    coordinator_error_ = std::move(error);
  }

 private:
  proto::ClusterMap map_;
  bool has_map_ = false;
  KeyPlacement placement_;
  bool map_wanted_ = true;
  int64_t map_ask_at_ns_ = 0;
  int64_t unanswered_since_ns_ = INT64_MAX;
  int64_t ticket_unanswered_since_ns_ = INT64_MAX;
  absl::Status coordinator_error_;
  std::vector<std::unique_ptr<Link>> links_;  // in order of first appearance
  absl::flat_hash_map<uint32_t, Link*> links_by_server_;
  std::vector<std::unique_ptr<Shard>> shards_;  // by number
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_CORE_STATE_CLUSTER_VIEW_H_
