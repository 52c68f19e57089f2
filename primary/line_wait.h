// Decides how long a record may wait for the next one to fill its last line of
// persistent memory (protocol, section 4, "Whole lines").
//
// Waiting pays only if the media are the limit, and if another write comes
// soon. So the time grows while rounds take much longer than fast ones. It is 0
// otherwise, and for writes that do not overlap.
//
// Pure. Thread-safety: none.
#ifndef WHALE_PRIMARY_LINE_WAIT_H_
#define WHALE_PRIMARY_LINE_WAIT_H_

#include <cstddef>
#include <cstdint>

#include "common/ids.h"

namespace whale::primary {

class LineWait {
 public:
  static constexpr int64_t kMaxNs = 32'000;
  // So many writes in a row may wait although each was the only one.
  static constexpr int kMaxLoneWrites = 3;

  int64_t wait_ns() const;

  // A turn found the log ending at `end`, and so many `writes` uncommitted.
  void OnLogEnd(Lsn end, Lsn committed, size_t writes, int64_t now_ns);
  // The worker has had so many requests in all. While they are mostly gets,
  // nothing waits.
  void OnRequests(uint64_t gets, uint64_t writes);
  // A round that ends at `end` leaves.
  void OnRound(Lsn end, int64_t now_ns);
  // `cpus_flush`: rounds also wait for the backups' CPUs, and so vary more.
  void OnCommitted(Lsn committed, bool cpus_flush, int64_t now_ns);

 private:
  Lsn last_end_;
  int64_t crowded_until_ns_ = 0;
  int lone_writes_ = 0;      // in a row
  bool is_crowded_ = false;  // at the last write

  int64_t balance_ = 0;  // of all gets against all writes
  int64_t recent_balance_ = 0;

  // One round at a time is timed.
  Lsn timed_end_ = kMaxLsn;
  int64_t timed_at_ns_ = 0;

  int64_t fast_ns_ = INT64_MAX;  // the reference
  int64_t mean_ns_ = 0;
  int64_t excess_ns_ = 0;  // accumulated, of rounds over fast ones
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_LINE_WAIT_H_
