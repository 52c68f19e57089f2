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

// Call it in the child of a fork. Returns only in a further child, whose id it
// writes to `report_fd`. `kill_at_ns`: as in ChildOptions.
void BecomeGuardian(pid_t parent, int report_fd,
                    const std::atomic<int64_t>* kill_at_ns);

}  // namespace whale

#endif  // WHALE_COMMON_GUARDIAN_H_
