// Limits the rate of log lines that anybody can cause, such as refusals.
//
// journald drops all lines of a service that logs too much. Each reason has its
// own limit, so that a port scanner does not hide a misconfigured application.
//
// Thread-safety: any thread.
#ifndef WHALE_COMMON_LOG_LIMIT_H_
#define WHALE_COMMON_LOG_LIMIT_H_

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>

namespace whale {

class LogLimit {
 public:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::seconds kPause{10};
  static constexpr size_t kMaxReasons = 32;  // within one pause

  // Returns true if a line with this reason may be logged now.
  bool Admit(const std::string& reason, Clock::time_point now = Clock::now()) {
    const std::lock_guard lock(mutex_);
    std::erase_if(paused_until_,
                  [now](const auto& entry) { return entry.second <= now; });
    return paused_until_.size() < kMaxReasons &&
           paused_until_.try_emplace(reason, now + kPause).second;
  }

 private:
  std::mutex mutex_;
  std::map<std::string, Clock::time_point> paused_until_;  // guarded by mutex_
};

}  // namespace whale

#endif  // WHALE_COMMON_LOG_LIMIT_H_
