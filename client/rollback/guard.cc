// A client that sends nothing to a cluster which has undone what it has seen.
#include <memory>
#include <utility>
#include <vector>

#include "client/core_impl.h"
#include "client/rollback/footprint.h"

namespace whale::client {

Footprint Core::Impl::footprint() const {
  Footprint seen{.map = map_};
  seen.seen_lsns.reserve(shards_.size());
  for (const auto& shard : shards_) seen.seen_lsns.push_back(shard->seen_lsn);
  return seen;
}

void Core::Impl::EndAtRollback(Footprint borrowed) {
  borrowed_ = std::make_unique<Footprint>(std::move(borrowed));
  if (!has_map_) return;
  const Continuity continuity = ContinuityOf(*borrowed_, map_);
  if (continuity == Continuity::kContinues) return;
  if (continuity == Continuity::kUndone) return EndRolledBack();
  // The next map makes them active again.
  for (const auto& shard : shards_) {
    shard->active = false;
    shard->why_not = "all servers have restarted since this client's map";
  }
}

bool Core::Impl::TakesGuarded(const proto::ClusterMap& map,
                              const Footprint& borrowed) {
  if (is_rolled_back_) return false;
  const Continuity own = ContinuityOf(footprint(), map);
  const Continuity other = ContinuityOf(borrowed, map);
  if (own == Continuity::kContinues && other == Continuity::kContinues) {
    return Replaces(map);
  }
  // The other client may know a newer map than this one.
  if ((own >= Continuity::kEarlier || other == Continuity::kUndone) &&
      Replaces(map)) {
    EndRolledBack();
  }
  return false;
}

void Core::Impl::EndRolledBack() {
  is_rolled_back_ = true;
  for (const auto& shard : shards_) {
    shard->active = false;
    shard->why_not = "the cluster was put back to an earlier state";
  }
  bundler_.Flush();
  std::vector<PendingOperation*> unfinished;
  for (PendingOperation* operation = deadlines_.front(); operation != nullptr;
       operation = deadlines_.Next(operation)) {
    if (!operation->is_internal) unfinished.push_back(operation);
  }
  for (PendingOperation* operation : unfinished) Expire(operation);
}

Footprint Core::footprint() const { return impl_->footprint(); }
void Core::EndAtRollback(Footprint borrowed) {
  impl_->EndAtRollback(std::move(borrowed));
}
bool Core::is_rolled_back() const { return impl_->is_rolled_back(); }

}  // namespace whale::client
