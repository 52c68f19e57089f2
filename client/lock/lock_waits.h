// What the locks of one client share, so that many waiters cost linear time.
//
// Waiters for one name form a queue, of which only the first asks the servers.
// All alarms share a timer of the core, whose list of deadlines is slow for
// many entries that do not come in their order.
//
// Thread-safety: as the core. Ownership: it outlives the core's last step.
#ifndef WHALE_CLIENT_LOCK_LOCK_WAITS_H_
#define WHALE_CLIENT_LOCK_LOCK_WAITS_H_

#include <cstdint>
#include <map>
#include <string>

#include "absl/functional/any_invocable.h"
#include "client/core/core.h"
#include "client/lock/free_signal.h"
#include "client/readers/shared_reads.h"

namespace whale::client {

class LockWaits {
 public:
  // Runs at most once, inside Core::Step.
  using Wake = absl::AnyInvocable<void()>;

  LockWaits(Core* core, SharedReads* reads)
      : core_(core), free_signals_(core, reads) {}

  FreeSignals& free_signals() { return free_signals_; }
  void SetAlarm(int64_t at_ns, Wake wake);

  bool HasQueue(const std::string& name) const {
    return queues_.contains(name);
  }
  // Returns a place above 0. `wake` runs when the last earlier waiter has left.
  uint64_t Join(const std::string& name, Wake wake);
  // REQUIRES: Join has returned `place` for this name.
  void Leave(const std::string& name, uint64_t place);

 private:
  void SetTimer();
  void RunAlarms();

  Core* const core_;
  FreeSignals free_signals_;
  std::multimap<int64_t, Wake> alarms_;
  int64_t timer_ns_ = INT64_MAX;
  std::map<std::string, std::map<uint64_t, Wake>> queues_;  // none is empty
  uint64_t places_ = 0;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_LOCK_LOCK_WAITS_H_
