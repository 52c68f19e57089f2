// Bounds the bytes of stored values that a server scans or copies in one turn.
//
// A request of 80 bytes may be about a set of 4 MiB. A turn that served
// hundreds of them would miss its leases. All shards of a server share the
// budget, and those that wait take turns.
//
// Thread-safety: none.
#ifndef WHALE_PRIMARY_SCAN_BUDGET_H_
#define WHALE_PRIMARY_SCAN_BUDGET_H_

#include <cstdint>

namespace whale::primary {

class ScanBudget {
 public:
  // A turn may exceed it by one value.
  static constexpr uint64_t kTurnBytes = 1 << 20;
  // Such a value costs no more than a full message, so a new request for it
  // never waits. Those of one poll leave half of the budget.
  static constexpr uint64_t kSmallBytes = 8 << 10;

  // `turns` counts the server's turns, and outlives this.
  explicit ScanBudget(const uint64_t* turns) : turns_(turns) {}

  // For a request that waits, and asks again in the next turn. `shard`: any
  // address that stands for its shard.
  bool AdmitsWaiting(const void* shard) {
    if (owed_in_ == *turns_ && owed_to_ == shard) owed_in_ = kNoTurn;
    if (owed_in_ != *turns_) {
      if (spent_bytes() < kTurnBytes) {
        last_admitted_ = shard;
        return true;
      }
      // Among 256 shards, a busy one comes before its neighbour in 255 turns.
      if (shard != last_admitted_ && owed_in_ != *turns_ + 1) {
        owed_to_ = shard;
        owed_in_ = *turns_ + 1;
      }
    }
    reserved_until_ = *turns_ + 2;
    return false;
  }
  // New requests come first in a turn, and could take every budget.
  bool AdmitsNew(uint64_t bytes) const {
    return bytes <= kSmallBytes ||
           (spent_bytes() < kTurnBytes && *turns_ >= reserved_until_);
  }
  // For a request that has waited at the read gate. The gate may release far
  // more than a poll brings, so even small values need a limit.
  bool AdmitsReleased(uint64_t bytes) const {
    return AdmitsNew(bytes) && spent_bytes() < 2 * kTurnBytes;
  }
  void Spend(uint64_t bytes) {
    spent_bytes_ = spent_bytes() + bytes;
    spent_in_ = *turns_;
  }

 private:
  static constexpr uint64_t kNoTurn = UINT64_MAX;

  uint64_t spent_bytes() const {
    return spent_in_ == *turns_ ? spent_bytes_ : 0;
  }

  const uint64_t* turns_;
  const void* last_admitted_ = nullptr;
  // In that turn, no shard is admitted before this one has asked.
  const void* owed_to_ = nullptr;
  uint64_t owed_in_ = kNoTurn;
  uint64_t spent_in_ = 0;
  uint64_t spent_bytes_ = 0;
  uint64_t reserved_until_ = 0;  // earlier turns are for those that wait
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_SCAN_BUDGET_H_
