// The processes that `whale lock` runs: the first one, and its descendants.
//
// A guardian (common/guardian.h) kills them if this process is killed or
// stopped. This process adopts and kills them if the guardian is killed.
//
// Thread-safety: none. A process has at most one, on its main thread.
#ifndef WHALE_TOOLS_LOCK_LOCKED_JOB_H_
#define WHALE_TOOLS_LOCK_LOCKED_JOB_H_

#include <signal.h>
#include <sys/types.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/child_process.h"
#include "common/guardian.h"

namespace whale::tools {

class LockedJob {
 public:
  static absl::StatusOr<LockedJob> Start(ChildOptions options,
                                         int64_t kill_at_ns);

  // When the guardian kills all, by BootClock.
  int64_t kill_at_ns() const { return shared_->kill_at_ns; }
  void set_kill_at_ns(int64_t at_ns) { shared_->kill_at_ns = at_ns; }

  bool has_first_ended() const { return shared_->wait_status >= 0; }
  // Returns true once all have ended, even those that this user cannot kill.
  bool Ended();
  // The names of those that run.
  std::string Names() const;

  // Signals the first process while it lives, and afterwards all others.
  void Signal(int signal) const;
  // Waits for one of the blocked `signals`, and passes it on.
  void ForwardSignal(const sigset_t& signals, absl::Duration wait);
  // Kills all, and names them on standard error. Only the first call counts.
  void Kill(const std::string& why);

  // REQUIRES for these: Ended().
  int exit_code() const { return child_.exit_code(); }
  std::string HowItEnded() const { return child_.HowItEnded(); }
  // Returns true if a SIGINT to this process should stop its caller, too.
  bool WasInterrupted() const;

 private:
  LockedJob(GuardedJob* shared, std::vector<pid_t> inherited,
            ChildProcess child)
      : shared_(shared),
        inherited_(std::move(inherited)),
        child_(std::move(child)) {}

  std::vector<pid_t> Processes() const;
  std::vector<pid_t> Adopted() const;
  std::string KillAdopted() const;
  bool ReapAdopted() const;

  GuardedJob* shared_;  // lives as long as this process
  // Children from before the exec, as of `whale lock ... > >(tee log)`.
  std::vector<pid_t> inherited_;
  ChildProcess child_;
  bool has_lost_guardian_ = false;
  bool has_ended_ = false;
  bool is_killed_ = false;
  // All signals are taken that came while the first process lived.
  bool has_drained_ = false;
  int last_signal_ = 0;
  bool has_sigint_ = false;
  bool has_sigint_after_first_ = false;
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOCK_LOCKED_JOB_H_
