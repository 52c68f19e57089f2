#include "node/primary/stale_bytes.h"

#include <algorithm>

#include "common/check.h"

namespace whale::node {

Lsn StaleBytes::FirstIn(Lsn from, Lsn end) {
  const uint64_t number = log_->SegmentOf(from);
  WHALE_CHECK(log_->begin() <= from && from < end &&
              end <= log_->SegmentStart(number + 1));
  segments_.erase(segments_.begin(), segments_.lower_bound(log_->floor()));
  Segment& segment =
      segments_.try_emplace(number, Segment{log_->SegmentStart(number)})
          .first->second;
  while (segment.next < end) {
    const logstore::RecordHeader& record = log_->HeaderAt(segment.next);
    // Behind a corrupt header, the records cannot be told apart. A reader must
    // still get them, or it would never learn of the corruption.
    if (Lsn(record.lsn) != segment.next) break;
    if (TransferBytes(record) < RecordBytes(record)) {
      segment.holders.push_back(segment.next);
    }
    segment.next = log_->After(segment.next, RecordBytes(record));
  }
  for (const Lsn lsn : segment.holders) {
    // A missing record may have been repaired since.
    const logstore::RecordHeader& record = log_->HeaderAt(lsn);
    const Lsn first = std::max(from, lsn + TransferBytes(record));
    if (first < lsn + RecordBytes(record)) return std::min(first, end);
  }
  return end;
}

}  // namespace whale::node
