#include "control/core/logs/epoch_ids.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "common/hash.h"
#include "logstore/lineage_message.h"

namespace whale::control {
namespace {

// All lineages together stay far below the size that a store accepts.
constexpr size_t kMaxEntriesOfCluster = 16384;

// The uuid is random for each process, which may lead several times.
uint64_t IdOfLeader(const ClusterView& cluster) {
  return HashKey(absl::StrCat(cluster.options.new_cluster_uuid,
                              cluster.leases.leading_since_ns())) |
         1;
}

}  // namespace

void SetFirstEpochId(const proto::StoredState& state,
                     proto::StoredShard* first) {
  logstore::FillLineage(
      {{Epoch(first->epoch()), HashKey(state.cluster_uuid()) | 1,
        Lsn(first->start())}},
      first->mutable_lineage());
}

void SetNextEpochId(const ShardView& view, const Cut& cut,
                    proto::StoredShard* next) {
  const ClusterView& cluster = view.cluster;
  logstore::Lineage lineage = logstore::LineageFrom(next->lineage());
  // Another branch may have used the numbers of abandoned changes.
  logstore::EpochId entry{Epoch(view.stored().epoch() + 1), IdOfLeader(cluster),
                          Lsn(cut.start)};
  // After a loss the lineage begins anew, so that the pools alone know what was
  // rejected. The store still needs the old entries to compare returning logs.
  auto* const before_loss = next->mutable_lineage_before_loss();
  if (logstore::IsRejected(Epoch(view.stored().epoch()), *next)) {
    before_loss->MergeFrom(next->lineage());
    lineage.clear();
    entry.first_epoch = Epoch(next->epoch());
  }
  const bool one_kept_running = std::ranges::any_of(
      cut.members,
      [&](uint32_t id) { return view.TakesPart(*cluster.registry.Find(id)); });
  if (one_kept_running && !lineage.empty() && lineage.back().id == entry.id) {
    return;
  }
  lineage.push_back(entry);
  const size_t max_entries =
      std::min(logstore::kMaxLineageEntries,
               kMaxEntriesOfCluster / cluster.stored.shard_count());
  if (lineage.size() > max_entries) lineage.erase(lineage.begin());
  logstore::FillLineage(lineage, next->mutable_lineage());
  while (!before_loss->empty() &&
         before_loss->size() + lineage.size() > max_entries) {
    before_loss->erase(before_loss->begin());
  }
}

}  // namespace whale::control
