// A shard's time at one replica: keys that expire up to then are absent
// (node/README.md, section 14).
//
// It is the largest value in a committed time record. Time records that are
// ordered and not committed yet are kept apart, because a cut may undo them.
//
// Thread-safety: none. Allocates only for time records.
#ifndef WHALE_REPLICA_SHARD_TIME_H_
#define WHALE_REPLICA_SHARD_TIME_H_

#include <algorithm>
#include <compare>
#include <cstdint>
#include <vector>

#include "common/ids.h"
#include "logstore/record.h"

namespace whale::replica {

class ShardTime {
 public:
  // What a time record says.
  struct Stamp {
    uint64_t time_ms = 0;
    // How far that was behind the latest clock of any host. Without it, TTLs
    // would end so much earlier after a restart of all members. Up to 0.20.0,
    // only the clock of the primary's server counted.
    uint64_t lag_ms = 0;

    auto operator<=>(const Stamp&) const = default;
  };

  // The time record at `lsn` is announced. REQUIRES: LSNs grow.
  void Learn(Lsn lsn, uint64_t time_ms, uint64_t lag_ms = 0) {
    ordered_.push_back({lsn, {time_ms, lag_ms}});
  }
  // A time that was committed, from a settled record.
  void LearnCommitted(uint64_t time_ms, uint64_t lag_ms) {
    committed_ = std::max(committed_, {time_ms, lag_ms});
  }
  // Everything below `committed` is.
  void Commit(Lsn committed) {
    if (ordered_.empty() || ordered_.front().lsn >= committed) return;
    committed_ = StampBelow(committed);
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
  uint64_t Below(Lsn watermark) const { return StampBelow(watermark).time_ms; }
  uint64_t committed_ms() const { return committed_.time_ms; }
  // A record of the committed time, in the place of those below `floor`.
  logstore::RecordHeader Note(ShardId shard, Lsn floor) const {
    logstore::RecordHeader note =
        logstore::MakeTimeRecord(shard, floor, committed_.time_ms);
    note.session = committed_.lag_ms;
    note.checksum = logstore::HeaderChecksum(note);
    return note;
  }
  // The time of all records that are ordered, committed or not.
  Stamp ordered() const { return StampBelow(kMaxLsn); }
  uint64_t ordered_ms() const { return Below(kMaxLsn); }
  // The first time record that is ordered, not committed, and not below
  // `time_ms`; LSN 0 if there is none.
  Lsn FirstNotBelow(uint64_t time_ms) const {
    for (const Ordered& record : ordered_) {
      if (record.stamp.time_ms >= time_ms) return record.lsn;
    }
    return Lsn();
  }

 private:
  struct Ordered {
    Lsn lsn;
    Stamp stamp;
  };

  Stamp StampBelow(Lsn watermark) const {
    Stamp stamp = committed_;
    for (const Ordered& record : ordered_) {
      if (record.lsn < watermark) stamp = std::max(stamp, record.stamp);
    }
    return stamp;
  }

  Stamp committed_;
  std::vector<Ordered> ordered_;  // few: one for each commit at most
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SHARD_TIME_H_
