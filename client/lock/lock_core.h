// The rules of a lock: when to take, renew and drop its key, and until when its
// holder may rely on it. All SDKs and the simulator run this core.
//
// A lock is a key with a TTL, which the core renews and drops by its value. The
// version of the put that took it is the fencing token. That put and each
// renewal write a new random value. So if a holder is copied by a memory
// snapshot, only the copy that renews first keeps the lock.
//
// Pure: no I/O, clock or random source. Thread-safety: none.
#ifndef WHALE_CLIENT_LOCK_LOCK_CORE_H_
#define WHALE_CLIENT_LOCK_LOCK_CORE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace whale::client {

// Leaves the holder 2.46 s; see LockCore::UsableNs.
inline constexpr int64_t kMinLockTtlNs = 5'000'000'000;

class LockCore {
 public:
  enum class Phase { kIdle, kAcquiring, kHeld, kLost, kReleasing };
  enum class Step {
    kTake,   // put owner() with the TTL, if the key is absent
    kLook,   // get the key
    kRenew,  // put next_owner() with the TTL, if the key has owner()
    kDrop,   // delete the key, if it has owner()
  };
  struct Request {
    uint64_t id = 0;
    Step step = Step::kTake;
    int64_t sent_ns = 0;
    bool is_unsure = false;  // an earlier renewal may have put next_owner()
  };
  struct Reply {
    absl::Status status = {};
    uint64_t version = 0;  // kTake
    int64_t ttl_ns = 0;    // kLook: what the holder has left; 0: the key stays
  };

  // No other core has the same `owner_prefix`.
  LockCore(std::string owner_prefix, int64_t ttl_ns);

  // How long a holder may rely on a TTL, from the sending of its request.
  static int64_t UsableNs(int64_t ttl_ns);

  // REQUIRES: the phase is kIdle or kLost, and the TTL is at least the min.
  void Acquire(int64_t wait_ns, int64_t now_ns);
  // Call it right after Acquire if another waiter asks for this one. It then
  // sends nothing before OnTurn, or before its last attempt is due.
  void Defer();
  void OnTurn(int64_t now_ns);
  // Also ends an Acquire. Does nothing in kIdle and kReleasing.
  void Release(int64_t now_ns);
  // Ignores the reply to a request that has been overtaken.
  void OnReply(uint64_t id, const Reply& reply, int64_t now_ns);
  // The holder's key may be gone. Too many calls cost only requests.
  void OnMaybeFree(int64_t now_ns);
  // Notices that the lock has run out.
  void OnTime(int64_t now_ns);

  // Returns what to send now. Each request must get a reply, if only an error.
  // `fresh_bits`: see CoreOptions.
  std::optional<Request> TakeRequest(int64_t now_ns, uint64_t fresh_bits);
  // When OnTime and TakeRequest are due.
  int64_t NextDeadlineNs() const;

  Phase phase() const { return phase_; }
  // In kIdle: how Acquire or Release has ended. In kLost: why.
  const absl::Status& status() const { return status_; }
  // It waits for another holder, and wants OnMaybeFree.
  bool is_sleeping() const { return is_sleeping_; }
  const std::string& owner() const { return owner_; }
  const std::string& next_owner() const { return next_owner_; }
  uint64_t token() const { return token_; }
  // No other core holds the lock before this time. 0 outside kHeld.
  int64_t valid_until_ns() const {
    return phase_ == Phase::kHeld ? valid_until_ns_ : 0;
  }

 private:
  void OnAcquiringReply(const Request& request, const Reply& reply,
                        int64_t now_ns);
  void OnGranted(int64_t sent_ns, int64_t now_ns);
  void OnHolderSeen(int64_t ttl_ns, int64_t now_ns);
  void OnAttemptFailed(const absl::Status& status, int64_t now_ns);
  void OnRenewalReply(const Request& request, const Reply& reply,
                      int64_t now_ns);
  void OnReleasingReply(Step step, const absl::Status& status, int64_t now_ns);
  void HoldFrom(int64_t sent_ns);
  void Plan(Step step, int64_t at_ns);
  void PlanUnlessOver(Step step, int64_t at_ns, int64_t now_ns);
  void DropOrEnd(int64_t now_ns);
  void Enter(Phase phase);

  const std::string owner_prefix_;
  const int64_t usable_ns_;
  Phase phase_ = Phase::kIdle;
  absl::Status status_;
  std::optional<Step> planned_;
  int64_t planned_ns_ = 0;
  std::optional<Request> sent_;
  uint64_t requests_ = 0;
  bool is_sleeping_ = false;
  int64_t give_up_ns_ = 0;  // of Acquire
  std::string owner_;
  std::string next_owner_;    // empty unless a renewal may have put it
  bool may_own_key_ = false;  // it has `owner_`, or may still get it
  uint64_t token_ = 0;
  int64_t valid_until_ns_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_LOCK_LOCK_CORE_H_
