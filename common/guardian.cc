#include "common/guardian.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <charconv>

#include "common/clock.h"

namespace whale {
namespace {

// Returns false if it has killed none.
bool KillChildren() {
  const int file = open("/proc/thread-self/children", O_RDONLY | O_CLOEXEC);
  std::array<char, 4096> text{};
  const ssize_t length = file < 0 ? 0 : read(file, text.data(), text.size());
  if (file >= 0) close(file);
  const char* const end = text.data() + (length < 0 ? 0 : length);
  bool has_killed = false;
  for (const char* at = text.data(); at < end; ++at) {
    pid_t child = 0;
    at = std::from_chars(at, end, child).ptr;
    // A number without a space after it may be cut off.
    if (at < end && child > 0) has_killed |= kill(child, SIGKILL) == 0;
  }
  return has_killed;
}

bool IsOverdue(const std::atomic<int64_t>* kill_at_ns) {
  return kill_at_ns != nullptr && BootClock().NowNs() >= *kill_at_ns;
}

// Returns the wait status of the program.
int Guard(pid_t program, const sigset_t& signals,
          const std::atomic<int64_t>* kill_at_ns) {
  // Not one long wait, whose clock would stop while the machine is suspended.
  const timespec look = {.tv_nsec = kGuardianLookNs};
  while (true) {
    const int signal = sigtimedwait(&signals, nullptr,
                                    kill_at_ns != nullptr ? &look : nullptr);
    if (signal == kGuardianKillSignal || IsOverdue(kill_at_ns)) {
      kill(program, SIGKILL);
    }
    int status = 0;
    for (pid_t ended = 0; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
      if (ended == program) return status;
    }
  }
}

[[noreturn]] void EndLike(int status) {
  if (WIFSIGNALED(status)) {
    const rlimit no_core = {};
    setrlimit(RLIMIT_CORE, &no_core);
    prctl(PR_SET_DUMPABLE, 0);
    (void)std::signal(WTERMSIG(status), SIG_DFL);
    sigset_t own;
    sigemptyset(&own);
    sigaddset(&own, WTERMSIG(status));
    sigprocmask(SIG_UNBLOCK, &own, nullptr);
    kill(getpid(), WTERMSIG(status));
  }
  _exit(WEXITSTATUS(status));
}

}  // namespace

void BecomeGuardian(pid_t parent, int report_fd,
                    const std::atomic<int64_t>* kill_at_ns) {
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, nullptr);
  prctl(PR_SET_PDEATHSIG, kGuardianKillSignal);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  if (getppid() != parent) _exit(127);
  if (IsOverdue(kill_at_ns)) kill(getpid(), SIGKILL);
  // Not fork(), whose handlers may wait for threads that this process lacks.
  const auto program =
      static_cast<pid_t>(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0));
  if (program == 0) return;
  if (program < 0) _exit(127);
  // A signal to the parent's whole group must not end the guardian first.
  // With only a group of its own, the program's exit could orphan the parent's
  // group, and the kernel would send SIGHUP there if a member is stopped.
  setsid();
  prctl(PR_SET_NAME, "guardian");
  if (write(report_fd, &program, sizeof(program)) < 0) kill(program, SIGKILL);
  // Peers must notice when the parent or the program closes a socket.
  if (syscall(SYS_close_range, 0U, ~0U, 0U) != 0) {
    for (int fd = 0; fd < 4096; ++fd) close(fd);
  }
  const int status = Guard(program, all, kill_at_ns);
  while (KillChildren()) wait(nullptr);
  EndLike(status);
}

}  // namespace whale
