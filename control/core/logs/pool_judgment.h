// The one judgment of what a pool's log is worth to a shard (protocol, section
// 8, "The judgment of a pool").
//
// The cut, the refill, the recovery of a store, `declare-lost`, the check for
// an old store and the status's advice all use it, so they cannot disagree.
//
// Thread-safety: pure functions.
#ifndef WHALE_CONTROL_CORE_LOGS_POOL_JUDGMENT_H_
#define WHALE_CONTROL_CORE_LOGS_POOL_JUDGMENT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "control/core/logs/completeness.h"
#include "proto/stored.pb.h"

namespace whale::control {

struct ShardView;

enum class PoolState : uint8_t {
  kComplete,  // has all records that are known to be committed
  kPartial,   // a copy that is not finished
  kCorrupt,
  kOutdated,  // an earlier state of the log
  kNew,       // has no log
  kAhead,     // knows an epoch that the store does not
  kForked,    // of another branch than the store
};

struct PoolJudgment {
  PoolState state = PoolState::kComplete;
  std::string why;  // for the operator; empty if it is complete

  bool is_complete() const { return state == PoolState::kComplete; }
};

// What is known of the log besides the stored configuration.
struct LogFacts {
  uint64_t first_lsn = 0;
  uint64_t committed = 0;
  uint64_t limit = 0;       // nobody can send the values below it
  bool has_served = false;  // the stored epoch has records
  // With spare syncs: the disks of all members had the log below this LSN.
  uint64_t on_all_disks = 0;
};

LogFacts FactsFrom(const std::vector<SealedMember>& members,
                   const proto::StoredShard& stored, uint64_t first_lsn);

// An old copy of a pool is complete until `facts` or `stored` reveal it.
PoolJudgment JudgePool(const SealedMember& pool,
                       const proto::StoredShard& stored, const LogFacts& facts);

// The same for a member of the stored configuration, by the newest reports.
// They need not be sealed.
PoolJudgment JudgeMember(const ShardView& view, uint32_t member);

// The members that run, and whose pools are complete.
std::vector<uint32_t> CompleteMembers(const ShardView& view);

// Returns true if `pool` restarted in an earlier epoch, although the stored one
// has served. Its log may contain records that were cut. Also returns true if
// it restarted with less than all disks had. Such a log says nothing about the
// last commits, and would pass for a lagging disk if it fetched its end.
bool HasOldPool(const SealedMember& pool, const proto::StoredShard& stored,
                const LogFacts& facts);

}  // namespace whale::control

#endif  // WHALE_CONTROL_CORE_LOGS_POOL_JUDGMENT_H_
