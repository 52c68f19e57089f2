// Finds the positions of those unsent records that the pacer wants to know.
// The pacer itself cannot read the log.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_UNSENT_RECORDS_H_
#define WHALE_PRIMARY_UNSENT_RECORDS_H_

#include <algorithm>

#include "common/check.h"
#include "common/ids.h"
#include "logstore/log.h"
#include "metadata_mcast/log_walk.h"
#include "primary/whole_lines.h"

namespace whale::primary {

class UnsentFinder {
 public:
  // REQUIRES: begin < log.end(), and `begin` is not below that of the last
  // call.
  UnsentRecords Find(const logstore::Log& log, Lsn begin) {
    using metadata_mcast::NextRecord;
    const Lsn end = log.end();
    WHALE_DCHECK(begin < end);
    // The last round may have left a rest of its segment that has no header.
    const Lsn first = metadata_mcast::SkipImplicitPad(log, begin, end);
    if (first == end) return {end, end, end, end};
    Lsn last = open_ = std::max(open_, first);
    for (Lsn next = NextRecord(log, last); next < end;
         next = NextRecord(log, last)) {
      last = next;
      if (next <= WholeLines::LineOf(end)) open_ = next;
    }
    return {.first = first, .open = open_, .last = last, .end = end};
  }

 private:
  Lsn open_;  // kept, so that a long backlog is walked only once
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_UNSENT_RECORDS_H_
