// The map becomes links and shards; an operation becomes a choice of server.
#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/core_impl.h"
#include "common/hash.h"
#include "common/planted_bug.h"
#include "proto/shard_counts.h"

namespace whale::client {
namespace {

// Between two questions for a map, when the last was answered or is not yet.
constexpr int64_t kMapPauseNs = 20'000'000;

// A coordinator that has lost the lead may reply with an older map, but not for
// so long.
constexpr int64_t kOlderMapNs = 2'000'000'000;

constexpr int kMaxShards = 65536;

// Returns true if asking the coordinator again is of no use: token, role or
// certificate are not what it wants.
bool IsFinal(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status) ||
         absl::IsInvalidArgument(status);
}

// A store that was rebuilt twice in a short time may repeat versions of maps.
// Epochs never go back.
bool IsNewer(const proto::ClusterMap& map, const proto::ClusterMap& known) {
  if (map.version() > known.version()) return true;
  for (int i = 0; i < std::min(map.shards_size(), known.shards_size()); ++i) {
    if (map.shards(i).epoch() > known.shards(i).epoch()) return true;
  }
  return false;
}

// A coordinator that has lost its store has no active shard.
bool HasActiveShard(const proto::ClusterMap& map) {
  return std::ranges::any_of(map.shards(), &proto::ShardEntry::active);
}

}  // namespace

// A cluster that was put back to a snapshot may have older maps from then on.
bool Core::Impl::Replaces(const proto::ClusterMap& map) {
  if (!IsNewer(map, map_)) {
    const bool is_older = HasActiveShard(map) &&
                          map.SerializeAsString() != map_.SerializeAsString() &&
                          !Planted("reader-old-map");
    older_since_ns_ = is_older ? std::min(older_since_ns_, now_ns_) : INT64_MAX;
    if (older_since_ns_ > now_ns_ - kOlderMapNs) return false;
    ticket_.WantAnother();
  }
  older_since_ns_ = INT64_MAX;
  for (const auto& shard : shards_) {
    if (shard->number >= map.shards_size()) {
      shard->active = false;
      shard->why_not = "the cluster was put back to a state without it";
    } else if (const proto::ShardEntry& entry = map.shards(shard->number);
               !entry.active() || entry.epoch() >= shard->epoch) {
      continue;
    }
    // No server has these LSNs any more.
    shard->seen_lsn = shard->written_lsn = shard->replicated_lsn = 0;
  }
  return true;
}

uint64_t Core::Impl::SourceOf(uint32_t number) const {
  if (number >= shards_.size()) return 0;
  const Shard& shard = *shards_[number];
  // Each connection has a nonce of its own.
  return shard.epoch << 32 ^
         (shard.primary == nullptr ? 0 : shard.primary->asked.nonce);
}

bool Core::Impl::IsUsable(const proto::ClusterMap& map,
                          std::string* why_not) const {
  if (map.shards_size() == 0 || map.shards_size() > kMaxShards) {
    *why_not = absl::StrCat("the coordinator's map has ", map.shards_size(),
                            " shards; is the cluster being set up?");
  } else if (map.cluster_uuid().size() != 16) {
    *why_not = "the coordinator's map names no cluster";
  } else if (has_map_ && map.cluster_uuid() != map_.cluster_uuid()) {
    *why_not =
        "the coordinator now serves another cluster; connect a new client";
  } else if (!CountsOf(map).is_valid() ||
             CountsOf(map).named != static_cast<uint32_t>(map.shards_size())) {
    *why_not = "the coordinator's map contradicts itself about a split";
  } else if (has_map_ && CountsOf(map).first != CountsOf(map_).first) {
    *why_not = absl::StrCat("the map's shard count changed from ",
                            map_.shards_size(), " to ", map.shards_size());
  }
  return why_not->empty();
}

void Core::Impl::OnMap(const proto::ClusterMap& map) {
  now_ns_ = clock_->NowNs();
  map_ask_at_ns_ = now_ns_ + kMapPauseNs;
  is_cluster_replaced_ = has_map_ && HasActiveShard(map) &&
                         map.cluster_uuid() != map_.cluster_uuid();
  std::string why_not;
  if (!IsUsable(map, &why_not)) {
    coordinator_error_ = absl::FailedPreconditionError(why_not);
    return;
  }
  coordinator_error_ = absl::OkStatus();
  if (has_map_ &&
      !(borrowed_ ? TakesGuarded(map, *borrowed_) : Replaces(map))) {
    return RouteWaiting();
  }
  map_ = map;
  map_wanted_ = false;
  map_ask_at_ns_ = now_ns_;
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
  UpdateLinks();
  std::vector<bool> changed(shards_.size());
  for (const proto::ShardEntry& entry : map_.shards()) {
    if (entry.shard() >= shards_.size()) continue;
    changed[entry.shard()] = UpdateShard(entry, shards_[entry.shard()].get());
  }
  UpdateShares();
  RerouteOperations(changed);
}

void Core::Impl::UpdateShares() {
  buffer_waits_.SetShards(shards_.size());
  absl::flat_hash_map<const Link*, uint32_t> served;
  for (const auto& shard : shards_) {
    for (const Link* member : shard->members) ++served[member];
  }
  for (const auto& link : links_) {
    link->queue.SetShards(shards_.size(), served[link.get()]);
  }
}

void Core::Impl::OnMapError(const absl::Status& status) {
  now_ns_ = clock_->NowNs();
  map_ask_at_ns_ = now_ns_ + kMapPauseNs;
  ticket_.PauseRequestsUntil(now_ns_ + kMapPauseNs);
  coordinator_error_ = status;
  if (await_ticket_until_ns_ != INT64_MAX) StopAwaitingTicket();
  if (!IsFinal(status)) return;
  const absl::Status why(
      status.code(),
      absl::StrCat("the coordinator refuses: ", status.message()));
  while (PendingOperation* operation = without_map_.front()) {
    Finish(operation, why);
  }
  // With a ticket, the servers still answer.
  if (ticket_.exists()) return;
  for (const auto& shard : shards_) FailTurn(shard.get(), why);
  for (const auto& link : links_) FailQueue(link.get(), why);
}

void Core::Impl::UpdateLinks() {
  for (const auto& link : links_) link->address.clear();
  std::vector<Link*> moved;
  for (const proto::ServerEntry& entry : map_.servers()) {
    Link*& link = links_by_server_[entry.server_id()];
    if (link == nullptr) {
      link = links_.emplace_back(std::make_unique<Link>()).get();
      link->server = entry.server_id();
    }
    const bool same_life = link->incarnation == entry.incarnation();
    link->address = entry.fabric_address();
    link->incarnation = entry.incarnation();
    link->is_on_this_machine = reads_at_home_ && IsOnThisMachine(entry);
    link->target.ip = entry.fabric_ip();  // a server follows its host
    if (same_life) continue;
    link->target.by_name = false;
    link->retry_at_ns = 0;
    if (link->state != Link::State::kIdle) moved.push_back(link);
  }
  for (Link* link : moved) {
    LoseLink(link, "the server was restarted");
    link->target.by_name = false;
    link->retry_at_ns = 0;
  }
}

// Whether requests sent until now may find nobody who answers them.
bool Core::Impl::UpdateShard(const proto::ShardEntry& entry, Shard* shard) {
  std::vector<Link*> members;
  for (uint32_t server : entry.members()) {
    if (Link* link = FindLink(server)) members.push_back(link);
  }
  const bool primary_known =
      entry.members_size() > 0 && FindLink(entry.members(0)) != nullptr;
  Link* primary = primary_known ? members.front() : nullptr;
  const ShardCounts counts = CountsOf(map_);
  const bool hands_over = counts.routed > counts.kept &&
                          entry.shard() == ParentOf(counts.kept, counts.first);
  const bool changed = shard->epoch != entry.epoch() ||
                       shard->hands_over != hands_over ||
                       shard->active != entry.active() ||
                       shard->primary != primary || shard->members != members;
  shard->epoch = entry.epoch();
  shard->active = entry.active();
  shard->hands_over = hands_over;
  shard->why_not = hands_over && entry.active()
                       ? "its changes wait for the end of a split"
                       : entry.why_not();
  shard->primary = primary;
  shard->members = std::move(members);
  if (reads_at_home_) shard->home = HomeOf(*shard);
  return changed;
}

// REQUIRES: there is a map.
void Core::Impl::ToShard(PendingOperation* operation) {
  if (operation->type == wire::RequestType::kBatch) {
    RouteBatch(operation);
    return;
  }
  if (operation->is_write && (operation->flags & wire::kTypedValue) != 0) {
    absl::Status version = RequireVersion12("typed values");
    if (!version.ok()) {
      Finish(operation, std::move(version));
      return;
    }
  }
  const uint64_t number =
      operation->type == wire::RequestType::kList ||
              operation->type == wire::RequestType::kReadLog
          ? operation->key_hash
          : placement_.ShardOf(operation->key, operation->key_hash).value();
  // A split may have made the shard. The first reply may be to an earlier
  // request for the map.
  if (number >= shards_.size() && number < kMaxSplitShards &&
      map_.cluster_version() >= kVersion12 && operation->failures++ < 2) {
    Place(operation);
    return;
  }
  if (number >= shards_.size()) {
    Finish(operation, absl::InvalidArgumentError(absl::StrCat(
                          "this cluster has ", shards_.size(),
                          " shards, and none with the number ", number,
                          "; a cursor with that shard is of another cluster")));
    return;
  }
  operation->shard = shards_[number].get();
  Place(operation);
}

void Core::Impl::RouteWaiting() {
  OperationQueue waiting;
  waiting.TakeAll(without_map_);
  while (PendingOperation* operation = waiting.PopFront()) {
    operation->stage = Stage::kFree;
    ToShard(operation);
  }
}

// An operation stays with its shard until that says kMoved: only there can a
// write that is in doubt be recognized.
void Core::Impl::RerouteOperations(const std::vector<bool>& changed) {
  RouteWaiting();
  for (PendingOperation* operation = deadlines_.front(); operation != nullptr;
       operation = deadlines_.Next(operation)) {
    if (operation->shard == nullptr) continue;
    // Now, and not when its pause is over: the next map may end that pause.
    if (!operation->shard->active) WantMap();
    if (operation->stage == Stage::kTurn ||
        !changed[operation->shard->number]) {
      continue;
    }
    Unplace(operation);
    operation->to_primary = false;
    operation->failures = 0;
    if (Planted("split-doubt-rerouted") && operation->number != 0 &&
        ShardOfKeys(*operation).value_or(operation->shard) !=
            operation->shard) {
      OnMoved(operation);
      continue;
    }
    Place(operation);
  }
}

Link* Core::Impl::FindLink(uint32_t server) const {
  const auto found = links_by_server_.find(server);
  return found == links_by_server_.end() ? nullptr : found->second;
}

Link* Core::Impl::ChooseReplica(const Shard& shard) {
  const size_t count = shard.members.size();
  for (size_t i = 0; i < count; ++i) {
    Link* link = shard.members[spread_++ % count];
    // A primary that is busy with this client's writes gets fewer reads.
    const Link& next = *shard.members[spread_ % count];
    if (link == shard.primary && next.state == Link::State::kReady &&
        link->queue.used() > next.queue.used() + 1) {
      continue;
    }
    // One that was lost gets a read now and then, to see whether it is back.
    if (link->failures == 0 || link->state == Link::State::kReady ||
        now_ns_ >= link->retry_at_ns) {
      return link;
    }
  }
  return shard.primary;
}

// nullptr: nobody; the operation's failure says why.
Link* Core::Impl::ChooseLink(PendingOperation* operation) {
  const Shard& shard = *operation->shard;
  Link* link = shard.primary;
  if (operation->replica != 0) {
    link = FindLink(operation->replica);
  } else if (!shard.active ||
             (shard.hands_over &&
              operation->type == wire::RequestType::kReadLog)) {
    operation->failure.obstacle = Obstacle::kShardInactive;
    return nullptr;
  } else if (operation->any_replica && !operation->to_primary) {
    link = ChooseReplica(shard);
  }
  if (link == nullptr || link->address.empty()) {
    operation->failure.obstacle = Obstacle::kUnknownServer;
    return nullptr;
  }
  return link;
}

void Core::Impl::ToLink(PendingOperation* operation) {
  Link* link = ChooseLink(operation);
  if (link == nullptr) {
    WantMap();
    BackOff(operation);
    return;
  }
  operation->link = link;
  operation->stage = Stage::kLink;
  link->queue.PushBack(operation);
}

// The server has left the map: its queue looks for another way.
void Core::Impl::Disperse(Link* link) {
  OperationQueue queue;
  queue.TakeAll(link->queue.All());
  while (PendingOperation* operation = queue.PopFront()) {
    operation->stage = Stage::kFree;
    Place(operation);
  }
}

}  // namespace whale::client
