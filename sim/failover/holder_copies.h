// Holders of locks that are copied, as by a memory snapshot, and the checker of
// what their copies are promised. Many renewals have an unknown outcome.
//
// The keys have no TTL, and a holder's time passes only as far as its next
// request needs. So a lock is lost only through the value of its key.
//
// Thread-safety: none. Ownership: the cluster outlives it.
#ifndef WHALE_SIM_FAILOVER_HOLDER_COPIES_H_
#define WHALE_SIM_FAILOVER_HOLDER_COPIES_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/lock/lock_core.h"
#include "common/prng.h"
#include "sim/checkers/history.h"
#include "sim/cluster.h"

namespace whale::sim {

class HolderCopies {
 public:
  HolderCopies(Cluster* cluster, uint64_t seed)
      : cluster_(cluster), random_(seed ^ 0x686f6c64657273) {}

  static bool Owns(std::string_view key) { return key.starts_with("lock-"); }

  // Spreads the locks over so much time.
  void Start(int64_t duration_ns);
  void Stop() { is_stopped_ = true; }
  // Of the values that the copies of a holder draw, only those of one copy are
  // ever acknowledged. And one copy keeps the lock, as does a holder without
  // copies. REQUIRES: no write was lost, and no key was evicted.
  checkers::Verdict Check() const;

 private:
  struct Holder {
    std::shared_ptr<ClientNode> node;
    client::LockCore core;
    int64_t now_ns = 0;
    std::optional<client::LockCore::Request> sent;
    bool has_renewed_alone = false;  // with a value drawn after the snapshot
  };
  struct Lock {
    std::string key;
    std::deque<Holder> holders;  // the original, and then its copies
    // The value of a renewal that was unfinished during the snapshot.
    std::string shared_value;
    int renewals_left = 0;
  };

  // A pause of any order of magnitude up to `max_ns`.
  int64_t DrawNs(int64_t max_ns);
  void Acquire();
  void Send(Lock* lock, Holder* holder);
  void OnReply(Lock* lock, Holder* holder,
               const client::OperationResult& result);
  void TakeSnapshot(Lock* lock);

  Cluster* const cluster_;
  Prng random_;
  bool is_stopped_ = false;
  std::deque<Lock> locks_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_FAILOVER_HOLDER_COPIES_H_
