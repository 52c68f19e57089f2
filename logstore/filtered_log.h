// Applies readers' filters (log_filter.h) to the run of a log.
//
// Only intact records are left out. At anything else, the result ends, and the
// reader gets the log's own bytes to judge. Positions come from clients, and
// may point into a value.
//
// Thread-safety: none. Committed records must not be replaced while it lives.
#ifndef WHALE_LOGSTORE_FILTERED_LOG_H_
#define WHALE_LOGSTORE_FILTERED_LOG_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "logstore/log.h"
#include "logstore/log_filter.h"
#include "logstore/record.h"

namespace whale::logstore {

// Returns `bytes`, which are those of a log from `from` on, with zeros in place
// of all but the headers of records. They may begin and end anywhere.
std::string HeadersOnly(std::string_view bytes, Lsn from);

class FilteredLog {
 public:
  // One read looks at the records that begin in so many bytes of one segment.
  static constexpr uint64_t kMaxScanBytes = 256 << 10;

  // REQUIRES: a valid filter, and log.begin() <= from < committed.
  struct Read {
    std::string_view filter;
    Lsn from;
    Lsn committed;
    bool keys_only = false;
  };

  // `log` outlives it.
  explicit FilteredLog(const Log* log) : log_(log) {}

  // Extends `gap`, which is new or from an earlier call for this read. Returns
  // true if it has all that is committed, and can still grow.
  bool SkipAll(const Read& read, LogGap* gap);
  // Returns records and gaps, or an empty string if nothing can be left out.
  // With `keys_only`, it returns stubs and gaps, or an empty string if the
  // first record is not intact. A first stub that is too long is cut off at
  // `max_bytes`. `gap`: as above.
  std::string Collect(const Read& read, LogGap gap, uint64_t max_bytes);

 private:
  // Extends `gap`. Returns the record after it, if the reader wants that and it
  // is intact.
  const RecordHeader* Skip(const Read& read, LogGap* gap);
  bool IsIntact(Lsn lsn, Lsn end);

  const Log* const log_;
  // The checksums of these records were right, so readers share that work.
  Lsn checked_from_;
  Lsn checked_end_;
};

}  // namespace whale::logstore

#endif  // WHALE_LOGSTORE_FILTERED_LOG_H_
