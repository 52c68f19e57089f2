#include "tools/pool/view.h"

#include <algorithm>

#include "common/placement.h"
#include "common/remote_memory.h"
#include "common/status_macros.h"
#include "logstore/log.h"
#include "logstore/metadata_record.h"
#include "logstore/missing.h"
#include "logstore/settled_log.h"
#include "replica/cells.h"

namespace whale::tools {
namespace {

using replica::NewestWhole;

// Metadata records of both rings, by LSN.
std::vector<logstore::MetadataEntry> RingEntries(
    const logstore::ShardArea& area, uint32_t slots) {
  std::vector<logstore::MetadataEntry> entries;
  for (const std::byte* ring : area.rings) {
    for (uint32_t i = 0; i < slots; ++i) {
      const auto record = LoadRemote<logstore::MetadataRecord>(
          ring + size_t{i} * sizeof(logstore::MetadataRecord));
      if (logstore::CheckMetadataRecord(record)) {
        entries.push_back({record.header, record.hash});
      }
    }
  }
  std::sort(entries.begin(), entries.end(), [](const auto& a, const auto& b) {
    return a.header.lsn < b.header.lsn;
  });
  return entries;
}

}  // namespace

absl::StatusOr<std::unique_ptr<PoolView>> PoolView::Open(
    const std::string& path) {
  WHALE_ASSIGN_OR_RETURN(auto file, MappedPoolFile::Open(path));
  logstore::Mapping mapping;
  mapping.base = file->store().data();
  mapping.length_bytes = file->store().size();
  auto view = std::unique_ptr<PoolView>(new PoolView(path, std::move(file)));
  mapping.domain = &view->domain_;
  auto pool = logstore::Pool::Open(mapping);
  if (!pool.ok()) return WithPath(path, pool.status());
  view->pool_ = *std::move(pool);
  return view;
}

Lsn PoolView::KnownCommitted(const logstore::ShardArea& area,
                             const logstore::ShardState& state) const {
  Lsn committed = std::max(state.committed, state.committed_start);
  if (const auto cell = NewestWhole<replica::DeliveryCell>(area.delivery_cells,
                                                           state.epoch)) {
    committed = std::max(committed, Lsn(cell->committed));
  }
  if (const auto cell =
          NewestWhole<replica::CommitCell>(area.commit_cells, state.epoch)) {
    committed = std::max(committed, Lsn(cell->committed));
  }
  return committed;
}

bool PoolView::Keeps(const ShardCounts& counts, ShardId shard,
                     const logstore::RecordHeader& record) const {
  const KeyPlacement placement{.key_tags = geometry().key_tags};
  return !counts.was_split() ||
         counts.Kept(shard.value())
             .Contains(placement.PlacingHash(KeyOf(record),
                                             logstore::KeyHashOf(record)));
}

absl::StatusOr<ShardView> PoolView::Walk(
    ShardId shard, logstore::RecordVisitor visitor) const {
  ShardView view;
  if (!HasShard(shard)) return view;
  const auto state = pool_->LoadState(shard);
  if (!state.ok()) return WithPath(path_, state.status());
  view.state = *state;
  view.disk_lagged = file_->may_lag() || view.state.restored;
  const logstore::ShardArea area = pool_->Area(shard);
  view.committed = KnownCommitted(area, view.state);
  logstore::RecoveryFloors floors{.announced = view.state.announced,
                                  .durable = view.state.durable};
  if (const auto cell = NewestWhole<replica::DeliveryCell>(area.delivery_cells,
                                                           view.state.epoch)) {
    floors.announced = std::max(floors.announced, Lsn(cell->delivered));
  }
  if (const auto cell = NewestWhole<replica::CommitCell>(area.commit_cells,
                                                         view.state.epoch)) {
    floors.announced = std::max(floors.announced, Lsn(cell->synced));
  }
  if (view.state.epoch == Epoch()) return view;  // nothing was ever here
  const auto visit = [&](Lsn lsn, const logstore::RecordHeader& header) {
    if (header.type == logstore::RecordType::kTime && lsn < view.committed) {
      view.time_ms = std::max(view.time_ms, header.request);
    }
    visitor(lsn, header);
    // Only the run has heads: VisitSettled leaves them out.
    logstore::ForEachMember(header, [&](const logstore::RecordHeader& member) {
      visitor(Lsn(member.lsn), member);
    });
  };
  logstore::Log log(pool_.get(), shard);
  logstore::SettledLog settled(pool_.get(), shard);
  for (const auto& segment : log.RaiseFloor(view.state.floor)) {
    settled.AddSegment(segment);
  }
  settled.LoadGathered();
  view.damaged_slots = logstore::VisitSettled(
      &settled,
      [&](const logstore::RecordHeader& header) {
        ++view.settled_records;
        view.settled_bytes += logstore::RecordBytes(header);
        visit(Lsn(header.lsn), header);
      },
      &view.corrupt_settled);
  view.walk = logstore::Walk(log.segments(), view.state.history,
                             RingEntries(area, geometry().ring_slots),
                             log.begin(), floors, visit);
  return view;
}

}  // namespace whale::tools
