// How a primary gets the shard's clock: from the members of its epoch, or from
// the parent of a split (node/README.md, section 14).
//
// Thread-safety: none.
#ifndef WHALE_NODE_PRIMARY_PRIMARY_CLOCK_H_
#define WHALE_NODE_PRIMARY_PRIMARY_CLOCK_H_

#include <cstdint>

#include "common/ids.h"
#include "node/roles/shard_parts.h"
#include "primary/appender.h"

namespace whale::node {

class PrimaryClock {
 public:
  // `appender` outlives it. REQUIRES: all below the epoch's A is committed.
  PrimaryClock(const ShardParts& parts, primary::Appender* appender)
      : parts_(parts), appender_(appender) {}

  // A backup has this count, and has learned the log below `announced`.
  void OnBackupCount(uint64_t count_ms, Lsn announced);
  // Begins to lead, and sets the backups' clocks by a time record. Returns
  // false if there is no space for it just now. REQUIRES: all backups are
  // ready, and the epoch has its first record.
  bool Begin();
  // Call it between the arrival of a write that may have a TTL and its
  // ordering. It reads no clock.
  [[gnu::noinline]] void BeforeTtl();
  // Takes the time of a split's parent: its clock if `is_final`, else its
  // committed time. Returns false if there is no space just now.
  bool Import(uint64_t time_ms, bool is_final);

  // As in primary::OrderingEffects.
  uint64_t NowMs() const;
  uint64_t LagMs() const;
  bool IsInDoubt() const;

 private:
  bool HasAllTtls(Lsn announced) const;

  const ShardParts parts_;
  primary::Appender* const appender_;
  bool leads_ = false;
  uint64_t read_in_turn_ = 0;       // see Counters::turns
  mutable bool must_read_ = false;  // before NowMs returns the next time
};

}  // namespace whale::node

#endif  // WHALE_NODE_PRIMARY_PRIMARY_CLOCK_H_
