// The clock by which a shard's keys expire, as one replica has it
// (node/README.md, section 14; docs/spec/clock.pml).
//
// The log sets it, in both directions, and it counts on by the machine's
// unslewed clock. A record is learned after it was ordered. So for no key in
// this replica's log has the count gained more than the time since the put,
// plus the 0.5 % by which it approaches the server's clock. Any replica can
// therefore lead with it. If none has a count, only the time on which the
// clocks of all hosts agree counts as the outage. The same holds for a leap of
// the machine's clock, since a jump looks just like a pause of the process.
//
// Thread-safety: none. Durability: none; a restarted replica has no count.
#ifndef WHALE_REPLICA_SHARD_CLOCK_H_
#define WHALE_REPLICA_SHARD_CLOCK_H_

#include <cstdint>

#include "logstore/log.h"
#include "logstore/record.h"
#include "replica/shard_time.h"

namespace whale::replica {

// One moment on the clocks that a server knows.
struct Moment {
  int64_t machine_ns = 0;  // not slewed
  uint64_t server_ms = 0;  // its ClusterClock; 0 until that is set
  // The range of the hosts' wall clocks; 0 while `server_ms` is.
  uint64_t earliest_ms = 0;
  uint64_t latest_ms = 0;
  // The earliest clock as it was last told, without the time since.
  uint64_t heard_ms = 0;
};

// Returns true for a time record, and for a client's write with a TTL.
// REQUIRES: a batch is whole in `log`.
bool SetsClock(const logstore::RecordHeader& record, const logstore::Log& log);
// False if SetsClock is, for most records. A batch has its length in the place
// of the expiry time.
inline bool MaySetClock(const logstore::RecordHeader& record) {
  return (record.expires_low | record.expires_high) != 0 ||
         record.type == logstore::RecordType::kTime;
}

class ShardClock {
 public:
  // `time` outlives it.
  explicit ShardClock(const ShardTime* time) : time_(time) {}

  // The replica becomes a member of an epoch, and does not lead yet.
  void BeginEpoch() { leads_ = false; }
  // Returns true if the replica has a count.
  bool runs() const { return count_ns_ != 0; }

  // The moments of the next two must be read after the news has arrived.
  // The replica has learned a record that SetsClock.
  void SetByLog(Moment now);
  // Sets the count forward. REQUIRES: `time_ms` is the ordered time, or the
  // count of a member that has learned all writes with a TTL in this log.
  void Advance(uint64_t time_ms, Moment now);
  // The log is going to get records that do not set the count.
  void Forget() { count_ns_ = 0; }
  // From now on this clock gives expiry times. Without a count, the time that
  // has passed on all wall clocks counts.
  void Lead(Moment now);
  // A replica with a count calls it several times a second, or it sees a leap.
  // The primary also calls it before a write with a TTL, so that no correction
  // is saved up.
  void Turn(Moment now);
  // Returns true if the machine's clock has leapt, and the other clocks have
  // not confirmed that. NowMs may then go back, so nothing may be ordered by
  // it. Turn ends this after the process has run for a second.
  bool IsInDoubt(Moment now) const;

  // What the primary's clock shows; elsewhere an estimate of that. 0 until the
  // server's clock is set.
  uint64_t NowMs(Moment now) const;
  // Keys that expire up to this time have had their TTL.
  uint64_t MinMs(Moment now) const;
  // How far a restart of all members would now set the count back.
  uint64_t LossAtRestartMs(Moment now) const;
  // The lag for a time record of `time_ms`; see ShardTime::Stamp.
  static uint64_t LagMs(uint64_t time_ms, Moment now);

 private:
  void Set(uint64_t time_ms, Moment now);
  int64_t AgreedNs(Moment now) const;
  int64_t CountNs(Moment now) const;
  uint64_t CountMs(Moment now) const;
  uint64_t ByWallMs(uint64_t wall_ms, Moment now) const;

  const ShardTime* const time_;
  bool leads_ = false;
  int64_t count_ns_ = 0;
  int64_t counted_at_ns_ = 0;  // on the machine's clock
  uint64_t latest_ms_ = 0;     // of that moment
  // The last turn in doubt. These two are stale unless it is after that moment.
  int64_t doubted_at_ns_ = 0;
  int64_t waited_ns_ = 0;
};

}  // namespace whale::replica

#endif  // WHALE_REPLICA_SHARD_CLOCK_H_
