// Runs a LockCore on the client's core. whale/lock.h says what is promised.
//
// Thread-safety: as the core, except where a function says otherwise.
// Ownership: make it by std::make_shared; its requests and alarms keep it
// alive. After the core has gone, only the thread-safe functions are of use.
#ifndef WHALE_CLIENT_LOCK_LOCKER_H_
#define WHALE_CLIENT_LOCK_LOCKER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/core/core.h"
#include "client/lock/free_signal.h"
#include "client/lock/lock_call.h"
#include "client/lock/lock_core.h"
#include "client/lock/lock_waits.h"
#include "whale/lock.h"

namespace whale::client {

class Locker : public std::enable_shared_from_this<Locker> {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;
  // What it needs of a client.
  struct Port {
    Core* core = nullptr;
    LockWaits* waits = nullptr;
    int64_t timeout_ns = 0;  // of each request
  };

  // `owner_prefix`: as in LockCore.
  Locker(std::string name, const LockOptions& options,
         std::string owner_prefix);

  // `done` runs once, inside the call or inside Core::Step, and may call the
  // locker. REQUIRES: all calls have the same port.
  void Start(const Port& port, LockCall call, int64_t wait_ns, Done done);
  // Runs `done` likewise, once the core need not be stepped for this lock.
  // REQUIRES: Start was called.
  void WhenQuiet(Done done);

  // These three are thread-safe. The time is of the core's clock.
  int64_t valid_until_ns() const { return valid_until_ns_; }
  uint64_t token() const { return token_; }
  // Releases the lock within a second, if the core is stepped.
  void Abandon() { is_abandoned_ = true; }

 private:
  struct Waiter {
    std::optional<LockCall> call;  // none: WhenQuiet
    int64_t until_ns = INT64_MAX;
    Done done;
  };

  absl::Status Refusal(LockCall call) const;
  void JoinQueue();
  void Advance();
  void Send(const LockCore::Request& request);
  void OnReply(uint64_t id, const OperationResult& result);
  // Returns nothing while the waiter must wait.
  std::optional<absl::Status> EndOf(const Waiter& waiter, int64_t now_ns) const;
  void EndWaits(int64_t now_ns);
  void SetAlarm(int64_t now_ns);

  const std::string name_;
  const LockOptions options_;
  Port port_;
  LockCore lock_;
  std::shared_ptr<FreeSignal> free_signal_;  // while `lock_` sleeps
  uint64_t place_ = 0;                       // in the queue, while it acquires
  std::vector<Waiter> waiters_;
  bool is_released_ = false;  // since the last Acquire
  int64_t alarm_ns_ = INT64_MAX;
  std::atomic<int64_t> valid_until_ns_ = 0;
  std::atomic<uint64_t> token_ = 0;
  std::atomic<bool> is_abandoned_ = false;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_LOCK_LOCKER_H_
