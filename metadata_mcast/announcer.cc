#include "metadata_mcast/announcer.h"

#include <algorithm>

#include "common/check.h"
#include "common/planted_bug.h"
#include "common/remote_memory.h"
#include "logstore/missing.h"
#include "metadata_mcast/log_walk.h"

namespace whale::metadata_mcast {

using logstore::History;
using logstore::Log;
using logstore::MetadataRecord;
using logstore::RecordHeader;

namespace {

// Returns true if some cell shows that the record at `lsn` went by value: it
// covers the record, and no ring entry beyond the `ring_read` that were read.
// The cell of the last flushed batch is always among them.
bool WentByValue(const AnnouncerConfig& config, Lsn lsn, uint64_t ring_read) {
  if (Planted("late-entry-hides-commit")) return false;
  const auto covers = [&](const replica::DeliveryCell& cell) {
    return cell.epoch == config.epoch.value() && cell.delivered > lsn.value() &&
           cell.ring_position <= ring_read;
  };
  return replica::NewestWholeIf<replica::DeliveryCell>(config.delivery_cells,
                                                       covers)
      .has_value();
}

}  // namespace

Announcer::Announcer(const AnnouncerConfig& config)
    : config_(config),
      announced_(config.start),
      delivered_(config.start),
      known_committed_(config.committed),
      ring_lsns_(config.ring_slots) {
  WHALE_CHECK(config.ring_slots > 0 &&
              (config.ring_slots & (config.ring_slots - 1)) == 0);
}

// The first cell that is newer than the last read changes the slot after it. A
// NIC may place later cells before it, but their flushes wait for it.
bool Announcer::HasNewCell() const {
  const std::byte* const next =
      config_.delivery_cells +
      replica::CellOffset<replica::DeliveryCell>(cell_sequence_ + 1);
  return LoadRemoteWord(next + offsetof(replica::DeliveryCell, sequence)) >
         cell_sequence_;
}

void Announcer::ReadCell() {
  if (!HasNewCell() && cell_sequence_ > 0) return;
  const std::optional<replica::DeliveryCell> cell =
      replica::NewestWhole<replica::DeliveryCell>(config_.delivery_cells,
                                                  config_.epoch);
  if (!cell || cell->sequence <= cell_sequence_) return;
  cell_sequence_ = cell->sequence;
  delivered_ = std::max(delivered_, Lsn(cell->delivered));
  ring_end_ = std::max(ring_end_, cell->ring_position);
  known_committed_ = std::max(known_committed_, Lsn(cell->committed));
  known_limit_ = std::max(known_limit_, Lsn(cell->limit));
  if (const Lsn from(cell->relayed_from); from != Lsn()) {
    relayed_ = {from, std::max(from, delivered_)};
  }
}

void Announcer::OnRelayed(replica::LsnRange range) {
  if (range.end <= delivered_) return;
  ReadCell();
  // The chain may be faster than the last deliveries before the range.
  if (delivered_ < range.begin && !Planted("relayed-passes-gap")) {
    return;
  }
  delivered_ = std::max(delivered_, range.end);
  relayed_ = range;
}

// REQUIRES: all records of the newest cell are announced.
void Announcer::JudgeBatches() {
  constexpr uint64_t kLeastCells = 16;
  const uint64_t cells = cell_sequence_ - judged_sequence_;
  if (cells < kLeastCells) return;
  batched_ = unjudged_records_ >= 2 * cells;
  judged_sequence_ = cell_sequence_;
  unjudged_records_ = 0;
}

Announcer::Found Announcer::FindNext(const Log& log, const History& history,
                                     Announced& out) {
  announced_ = SkipImplicitPad(log, announced_, delivered_);
  if (announced_ == delivered_ || !log.HasSegment(log.SegmentOf(announced_))) {
    return Found::kNotWhole;
  }
  out.lsn = announced_;
  const bool ring_has_more = ring_read_ < ring_end_;
  const bool has_entry = ring_has_more && LoadRingEntry(history);
  // A NIC may lose an entry and place its cell. That must not hide the records
  // of earlier batches, which may be committed.
  if (ring_has_more && !has_entry &&
      !WentByValue(config_, announced_, ring_read_)) {
    return Found::kNotWhole;
  }
  const Found found = has_entry && ring_next_->header.lsn == announced_.value()
                          ? FindInRing(log, out)
                          : FindInLog(log, history, out);
  if (found == Found::kRecord) {
    const uint64_t record_bytes = logstore::RecordBytes(out.header);
    announced_ = std::min(log.After(announced_, record_bytes), delivered_);
  }
  return found;
}

Announcer::Found Announcer::FindInRing(const Log& log, Announced& out) {
  const RecordHeader& header = ring_next_->header;
  if (!FitsBelow(log, announced_, logstore::RecordBytes(header), delivered_)) {
    return Found::kNotWhole;
  }
  out.header = header;
  out.hash = ring_next_->hash;
  out.by_value = false;
  ring_next_.reset();
  ring_lsns_[ring_read_++ & (config_.ring_slots - 1)] = announced_;
  return Found::kRecord;
}

Announcer::Found Announcer::FindInLog(const Log& log, const History& history,
                                      Announced& out) {
  if (log.Check(announced_, history) != Log::Validity::kValid) {
    return Found::kNotWhole;
  }
  const RecordHeader& header = log.HeaderAt(announced_);
  if (!FitsBelow(log, announced_, logstore::RecordBytes(header), delivered_)) {
    return Found::kNotWhole;
  }
  out.header = header;
  out.hash = logstore::KeyHashOf(header);
  out.by_value = true;
  return Found::kRecord;
}

// Entries below the cell's ring position were written before the cell. So an
// entry that is torn, of a history that was cut off, or of a position already
// passed is not there yet, or damaged: nothing may be concluded from it, not
// even that the record at announced_ went by value. Only an older cell can tell
// that (WentByValue).
bool Announcer::LoadRingEntry(const History& history) {
  if (ring_next_) return true;
  if (ring_end_ - ring_read_ > config_.ring_slots) return false;
  const auto entry = LoadRemote<MetadataRecord>(RingEntry(ring_read_));
  const Lsn lsn(entry.header.lsn);
  if (!logstore::CheckMetadataRecord(entry) || lsn < announced_ ||
      !history.Accepts(lsn, entry.header.epoch_low)) {
    return false;
  }
  ring_next_ = entry;
  return true;
}

uint64_t Announcer::ReleaseRing(Lsn durable) {
  while (ring_released_ < ring_read_ &&
         ring_lsns_[ring_released_ & (config_.ring_slots - 1)] < durable) {
    ++ring_released_;
  }
  return ring_released_;
}

void Announcer::CountFailure() {
  ++failed_tries_;
  // If the cell has passed its entries, this may be one of an earlier epoch.
  ring_next_.reset();
  if (++failures_in_a_row_ >= config_.tries_before_damage) damage_ = announced_;
}

}  // namespace whale::metadata_mcast
