// The cleaner marks dead records in their places, so that tombstones can go.
#include <algorithm>
#include <vector>

#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "replica/cleaner.h"
#include "replica/replica_state.h"

namespace whale::replica {
namespace {

using logstore::RecordHeader;
using logstore::RecordType;
using logstore::SettledLog;

constexpr uint64_t kMarkedGroupBytes = 64 << 10;

}  // namespace

uint64_t Cleaner::StuckTombstones() const {
  const Oldest oldest = FindOldest();
  uint64_t bytes = 0;
  for (const SettledLog::Slot& slot : state_->settled.slots()) {
    if (slot.newest < oldest.OfOthers(slot)) continue;
    bytes += state_->live.Of(slot.slot).tombstones;
  }
  return bytes;
}

// Tombstones stay as long as older puts of their keys may come back with a
// restart. Slots that nobody gathers, because they are full of live records,
// would keep all tombstones for ever; so their dead records are marked.
bool Cleaner::ChooseToMark() {
  if (mark_before_ == Lsn()) {
    if (victim_ || state_->filling ||
        StuckTombstones() < PoolBytes() / kMostStuckTombstones) {
      return false;
    }
    mark_before_ = state_->Applied();
  }
  const std::vector<SettledLog::Slot>& slots = state_->settled.slots();
  const auto oldest = std::min_element(
      slots.begin(), slots.end(),
      [](auto& a, auto& b) { return a.clean_since < b.clean_since; });
  if (oldest == slots.end() || oldest->clean_since >= mark_before_) {
    mark_before_ = Lsn();
    return false;
  }
  marking_ = Scan{.slot = *oldest, .since = state_->Applied()};
  return true;
}

void Cleaner::MarkDeadRecords(absl::FunctionRef<void()> save_committed) {
  pmem::PersistenceDomain& domain = state_->pool->domain();
  KeepOrder(save_committed);
  bool at_end = false;
  for (int i = 0; i < kGroupsPerTurn && !at_end; ++i) {
    const std::span<const Entry> group =
        ReadGroup(&*marking_, kMarkedGroupBytes);
    at_end = group.empty();
    for (const Entry& entry : group) {
      // A tombstone also hides missing records of its key.
      const bool has_key = logstore::IsKeyed(*entry.record) ||
                           entry.record->type == RecordType::kMissing;
      if (!has_key || IsLive(entry)) continue;
      auto* record = const_cast<RecordHeader*>(entry.record);
      logstore::MarkDead(record);
      domain.WriteBack(record, sizeof(uint64_t));
    }
  }
  domain.Fence();
  if (!at_end) return;
  if (!damage_) {
    RareBranch<"clean: dead records of a slot are marked">();
    state_->settled.Find(marking_->slot.slot)->clean_since = marking_->since;
  }
  marking_.reset();
}

}  // namespace whale::replica
