// A shard's time at one replica: keys that expire up to then are absent
// (docs/internals/protocol.md, section 14).
//
// It is the largest value in a committed time record. Time records that are
// ordered and not committed yet are kept apart, because a cut may undo them.
//
// The shard's clock gives the values of time records and expiry times. It is
// the cluster's clock, unless the shard's time is later because a clock was
// ahead once. Then it runs on from the shard's time, so TTLs keep their length.
//
// Thread-safety: none. Allocates only for time records.
#ifndef WHALE_REPLICA_SHARD_TIME_H_
#define WHALE_REPLICA_SHARD_TIME_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "common/ids.h"
#include "common/planted_bug.h"

namespace whale::replica {

class ShardTime {
 public:
  // The time record at `lsn` is announced. REQUIRES: LSNs grow.
  void Learn(Lsn lsn, uint64_t time_ms) { ordered_.push_back({lsn, time_ms}); }
  // A time that was committed, from a settled record.
  void LearnCommitted(uint64_t time_ms) {
    committed_ms_ = std::max(committed_ms_, time_ms);
  }
  // Everything below `committed` is.
  void Commit(Lsn committed) {
    if (ordered_.empty() || ordered_.front().lsn >= committed) return;
    committed_ms_ = Below(committed);
    std::erase_if(ordered_, [committed](const Ordered& record) {
      return record.lsn < committed;
    });
  }
  // A cut: forgets all time records at or above `start`.
  void DropFrom(Lsn start) {
    std::erase_if(ordered_, [start](const Ordered& record) {
      return record.lsn >= start;
    });
  }

  // The shard's time, if everything below `watermark` is committed.
  uint64_t Below(Lsn watermark) const {
    uint64_t time_ms = committed_ms_;
    for (const Ordered& record : ordered_) {
      if (record.lsn < watermark) time_ms = std::max(time_ms, record.time_ms);
    }
    return time_ms;
  }
  uint64_t committed_ms() const { return committed_ms_; }
  // The time of all records that are ordered, committed or not.
  uint64_t ordered_ms() const { return Below(kMaxLsn); }
  // The first time record that is ordered, not committed, and not below
  // `time_ms`; LSN 0 if there is none.
  Lsn FirstNotBelow(uint64_t time_ms) const {
    for (const Ordered& record : ordered_) {
      if (record.time_ms >= time_ms) return record.lsn;
    }
    return Lsn();
  }

  // The shard's clock, when the cluster's shows `cluster_ms`; 0 if that is 0.
  uint64_t ClockMs(uint64_t cluster_ms) const {
    if (lead_ms_ == 0 || cluster_ms == 0) return cluster_ms;
    const uint64_t passed_ms = cluster_ms - std::min(cluster_ms, led_at_ms_);
    return cluster_ms + lead_ms_ - std::min(lead_ms_, passed_ms / kLeadDivisor);
  }
  // Sets the shard's clock forward to the ordered time, if it shows less.
  // `jumps`: of the cluster's clock.
  void Follow(uint64_t cluster_ms, uint32_t jumps) {
    // A clock that has caught up would count its old lead twice.
    if (jumps != jumps_) {
      jumps_ = jumps;
      lead_ms_ = 0;
    }
    if (cluster_ms == 0 || ordered_ms() <= ClockMs(cluster_ms) ||
        Planted("shard-clock-waits")) {
      return;
    }
    lead_ms_ = ordered_ms() - cluster_ms;
    led_at_ms_ = cluster_ms;
  }

 private:
  // The lead shrinks by this part of the time that passes.
  static constexpr uint64_t kLeadDivisor = 100;

  struct Ordered {
    Lsn lsn;
    uint64_t time_ms;
  };
  uint64_t lead_ms_ = 0;    // of the shard's clock over the cluster's
  uint64_t led_at_ms_ = 0;  // the cluster's time when the lead was that
  uint32_t jumps_ = 0;
  uint64_t committed_ms_ = 0;
  std::vector<Ordered> ordered_;  // few: one for each commit at most
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SHARD_TIME_H_
