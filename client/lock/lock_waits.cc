#include "client/lock/lock_waits.h"

#include <utility>
#include <vector>

#include "common/check.h"

namespace whale::client {

void LockWaits::SetAlarm(int64_t at_ns, Wake wake) {
  alarms_.emplace(at_ns, std::move(wake));
  SetTimer();
}

void LockWaits::SetTimer() {
  if (alarms_.empty() || alarms_.begin()->first >= timer_ns_) return;
  timer_ns_ = alarms_.begin()->first;
  core_->Sleep(timer_ns_ - core_->NowNs(),
               [this, at_ns = timer_ns_](const OperationResult&) {
                 if (timer_ns_ == at_ns) timer_ns_ = INT64_MAX;
                 RunAlarms();
               });
}

// All are taken first, because each may set another.
void LockWaits::RunAlarms() {
  const int64_t now_ns = core_->NowNs();
  std::vector<Wake> due;
  while (!alarms_.empty() && alarms_.begin()->first <= now_ns) {
    due.push_back(std::move(alarms_.begin()->second));
    alarms_.erase(alarms_.begin());
  }
  SetTimer();
  for (Wake& wake : due) wake();
}

uint64_t LockWaits::Join(const std::string& name, Wake wake) {
  queues_[name].emplace(++places_, std::move(wake));
  return places_;
}

void LockWaits::Leave(const std::string& name, uint64_t place) {
  const auto queue = queues_.find(name);
  WHALE_CHECK(queue != queues_.end() && queue->second.contains(place));
  auto& waiters = queue->second;
  waiters.erase(place);
  if (waiters.empty()) {
    queues_.erase(queue);
  } else if (place < waiters.begin()->first) {
    // Not at once: a long queue of abandoned locks would overflow the stack.
    SetAlarm(core_->NowNs(), std::move(waiters.begin()->second));
  }
}

}  // namespace whale::client
