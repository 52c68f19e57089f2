#include "common/guardian.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstring>
#include <span>
#include <string_view>

#include "common/clock.h"

namespace whale {
namespace {

std::string_view ReadProcFile(const char* path, std::span<char> buffer) {
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  const ssize_t length =
      file < 0 ? 0 : read(file, buffer.data(), buffer.size());
  if (file >= 0) close(file);
  return {buffer.data(), static_cast<size_t>(std::max<ssize_t>(length, 0))};
}

// Whoever kills all processes with the parent's name or command line must miss
// the guardian, or nobody would end the descendants.
void RenameToGuardian() {
  constexpr std::string_view kName = "guardian";
  constexpr int kArgStartField = 48;  // proc(5); arg_end follows
  prctl(PR_SET_NAME, kName.data());
  std::array<char, 4096> buffer{};
  std::string_view stat = ReadProcFile("/proc/self/stat", buffer);
  const auto take_field = [&stat] {
    uintptr_t number = 0;
    std::from_chars(stat.data(), stat.data() + stat.size(), number);
    const size_t space = stat.find(' ');
    stat.remove_prefix(space < stat.size() ? space + 1 : stat.size());
    return number;
  };
  for (int field = 1; field < kArgStartField; ++field) take_field();
  const uintptr_t begin = take_field();
  const uintptr_t end = take_field();
  if (begin == 0 || end <= begin) return;
  char* const arguments = reinterpret_cast<char*>(begin);
  std::memset(arguments, 0, end - begin);
  kName.copy(arguments, end - begin - 1);
}

// Returns false if it has killed none.
bool KillChildren() {
  std::array<char, 4096> buffer{};
  const std::string_view text =
      ReadProcFile("/proc/thread-self/children", buffer);
  const char* const end = text.data() + text.size();
  bool has_killed = false;
  for (const char* at = text.data(); at < end; ++at) {
    pid_t child = 0;
    at = std::from_chars(at, end, child).ptr;
    // A number without a space after it may be cut off.
    if (at < end && child > 0) has_killed |= kill(child, SIGKILL) == 0;
  }
  return has_killed;
}

bool IsOverdue(const GuardedJob* job) {
  return job != nullptr && BootClock().NowNs() >= job->kill_at_ns;
}

// Returns false if no child is left.
bool ReapChildren(pid_t program, std::atomic<int>* status) {
  while (true) {
    siginfo_t ended = {};
    if (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) != 0)
      return false;
    if (ended.si_pid == 0) return true;
    // Later, a descendant may have got the program's id.
    if (ended.si_pid == program && *status < 0) {
      *status = ended.si_code == CLD_EXITED ? W_EXITCODE(ended.si_status, 0)
                                            : W_EXITCODE(0, ended.si_status);
    }
    waitpid(ended.si_pid, nullptr, 0);
  }
}

// Returns the wait status of the program, once the rest is to be killed.
int Guard(pid_t program, const sigset_t& signals, GuardedJob* job) {
  // Not one long wait, whose clock would stop while the machine is suspended.
  const timespec look = {.tv_nsec = kGuardianLookNs};
  std::atomic<int> own_status = -1;
  std::atomic<int>& status = job != nullptr ? job->wait_status : own_status;
  bool must_kill = false;
  while (true) {
    const int signal =
        sigtimedwait(&signals, nullptr, job != nullptr ? &look : nullptr);
    must_kill |= signal == kGuardianKillSignal || IsOverdue(job);
    if (must_kill && status < 0) kill(program, SIGKILL);
    const bool has_children = ReapChildren(program, &status);
    if (status >= 0 && (must_kill || job == nullptr || !has_children)) {
      return status;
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

void BecomeGuardian(pid_t parent, int report_fd, GuardedJob* job) {
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, nullptr);
  prctl(PR_SET_PDEATHSIG, kGuardianKillSignal);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  if (getppid() != parent) _exit(127);
  if (IsOverdue(job)) kill(getpid(), SIGKILL);
  RenameToGuardian();
  // Not fork(), whose handlers may wait for threads that this process lacks.
  const auto program =
      static_cast<pid_t>(syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0));
  if (program == 0) return;
  if (program < 0) _exit(127);
  // A signal to the parent's whole group must not end the guardian first.
  // With only a group of its own, the program's exit could orphan the parent's
  // group, and the kernel would send SIGHUP there if a member is stopped.
  setsid();
  if (write(report_fd, &program, sizeof(program)) < 0) kill(program, SIGKILL);
  // Peers must notice when the parent or the program closes a socket.
  if (syscall(SYS_close_range, 0U, ~0U, 0U) != 0) {
    for (int fd = 0; fd < 4096; ++fd) close(fd);
  }
  const int status = Guard(program, all, job);
  while (KillChildren()) wait(nullptr);
  if (job != nullptr) {
    // A process of another user cannot be killed, but is still part of the job.
    const timespec look = {.tv_nsec = kGuardianLookNs};
    while (ReapChildren(program, &job->wait_status)) {
      sigtimedwait(&all, nullptr, &look);
      KillChildren();
    }
    job->has_guardian_finished = true;
  }
  EndLike(status);
}

}  // namespace whale
