// A process that sees to it that no descendant of a child outlives the child or
// its parent, also after SIGKILL. It adopts orphans, so none can slip away.
//
// All of it is async-signal-safe, because it runs after fork without exec.
#ifndef WHALE_COMMON_GUARDIAN_H_
#define WHALE_COMMON_GUARDIAN_H_

#include <sys/types.h>

#include <atomic>
#include <csignal>
#include <cstdint>

namespace whale {

// Asks a guardian to kill all. The kernel sends it when the parent ends.
inline constexpr int kGuardianKillSignal = SIGPWR;
// A guardian with a deadline reads the clock this often.
inline constexpr int64_t kGuardianLookNs = 50'000'000;

// What a parent and its guardian share, in a shared mapping. With it, the
// descendants may outlive the child, and the guardian ends after the last.
struct GuardedJob {
  // All are killed once BootClock reaches it, even if the parent is stopped.
  std::atomic<int64_t> kill_at_ns = 0;
  // The child's wait status, set before its id is free; -1 while it runs.
  std::atomic<int> wait_status = -1;
  // Stays false if the guardian is killed.
  std::atomic<bool> has_guardian_finished = false;
};

// Call it in the child of a fork. Returns only in a further child, whose id it
// writes to `report_fd`. `job` may be null.
void BecomeGuardian(pid_t parent, int report_fd, GuardedJob* job);

}  // namespace whale

#endif  // WHALE_COMMON_GUARDIAN_H_
