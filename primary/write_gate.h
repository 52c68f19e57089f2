// Makes writes wait before they get an LSN, while enough is ordered to keep the
// links busy (protocol, section 4, "Pacing").
//
// Commits are in order. So a write that has an LSN waits for all before it,
// while one that has none can pass others. Nothing is decided about a write
// while it waits here. Records that the primary makes itself do not come here,
// nor do those that a new epoch delivers again.
//
// Pure. Thread-safety: none. Ownership: `state` and `ordering` outlive it.
// Allocates only for writes that wait.
#ifndef WHALE_PRIMARY_WRITE_GATE_H_
#define WHALE_PRIMARY_WRITE_GATE_H_

#include <cstddef>
#include <cstdint>

#include "chain/flight_bound.h"
#include "common/ids.h"
#include "primary/fair_writes.h"
#include "primary/ordering.h"
#include "primary/write.h"
#include "replica/replica_state.h"

namespace whale::primary {

struct WriteGateOptions {
  bool commits_wait_for_disk = false;
  size_t max_waiting = 0;  // beyond that, writes are ordered; none is refused
};

class WriteGate {
 public:
  // May always be in flight, for all shards of a server together.
  static constexpr uint64_t kMinBytes = 128 << 10;

  WriteGate(const replica::ReplicaState* state, Ordering* ordering,
            const WriteGateOptions& options);

  // Orders the write, or keeps a copy for Admit.
  void Submit(const Write& write) {
    write_bytes_ = write.value.size();
    if (state_->log.end() + write_bytes_ < open_until_) [[likely]] {
      ordering_->Submit(write);
    } else {
      Hold(write);
    }
  }
  // The same for a write of wire::kRewrites. It counts with the key's value,
  // and also waits for the scan budget.
  void SubmitRewrite(const Write& write);
  bool has_waiting() const { return !waiting_.empty(); }
  // Orders waiting writes as far as the bound allows. Returns true if there
  // were any, or if the next turn has some. `shards`: of this server in which
  // writes wait.
  bool Admit(size_t shards);
  // Its writes must not take effect after their retries on a new connection.
  void OnConnectionLost(fabric::ConnectionId connection);
  // Calls `visit(const Write&)` for all that wait, and forgets them.
  template <typename Visitor>
  void Abandon(Visitor&& visit) {
    for (; !waiting_.empty(); waiting_.Pop()) visit(waiting_.front());
  }

  // The records from `begin` on are being delivered.
  void OnRound(Lsn begin, int64_t now_ns) {
    if (bound_.IsDue(now_ns) || probe_ == Probe::kOrdered) {
      TimeRound(begin, now_ns);
    }
  }
  void OnCommitted(int64_t now_ns) {
    if (bound_.OnDone(state_->committed.value(), now_ns)) OnSample(now_ns);
    if (open_until_ != Lsn()) open_until_ = state_->committed + max_bytes_;
  }
  // Records take this many hops before they commit.
  void set_hops(int hops) {
    hops_ = hops;
    bound_.set_hops(hops);
  }

  enum class Load : uint8_t { kIdle, kBusy, kQueued };
  // kQueued: writes spend most of their time behind each other.
  Load LoadAt(int64_t now_ns) const;

 private:
  // The time of a lone record is measured again now and then: all in flight
  // commit, then one write goes ahead of the others.
  enum class Probe : uint8_t { kNone, kDrains, kOrdered };

  [[gnu::noinline]] void Hold(const Write& write, uint64_t old_bytes = 0);
  bool FirstWaitsForScan();
  [[gnu::noinline]] void TimeRound(Lsn begin, int64_t now_ns);
  [[gnu::noinline]] void OnSample(int64_t now_ns);
  int64_t ProbeIntervalNs() const;
  bool Fits(uint64_t bytes, size_t shards) const;
  void OrderFirst();
  void OpenOrClose();

  const replica::ReplicaState* const state_;
  Ordering* const ordering_;
  const WriteGateOptions options_;
  chain::FlightBound bound_;
  FairWrites waiting_;
  uint64_t max_bytes_ = chain::FlightBound::kMaxBytes;
  Lsn open_until_;            // writes below it pass; 0: none does
  uint64_t write_bytes_ = 0;  // of the newest value
  int hops_ = 1;
  Probe probe_ = Probe::kNone;
  Lsn drained_at_;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_WRITE_GATE_H_
