// A child process: `whale dev` runs its coordinator and servers this way, and
// tests run whole clusters.
//
// The child dies with its parent, however that ends. Its standard input is
// empty. It has a process group of its own, so that Ctrl-C reaches the parent
// only, which stops its children in order.
//
// Thread-safety: none. Start children from the thread that lives longest: the
// kernel kills a child with the thread that started it. Ownership: the
// destructor kills and reaps.
#ifndef WHALE_COMMON_CHILD_PROCESS_H_
#define WHALE_COMMON_CHILD_PROCESS_H_

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace whale {

struct GuardedJob;

struct ChildOptions {
  // The first one is the name in lists of processes.
  std::vector<std::string> arguments;
  std::string program;  // searched in PATH; empty: arguments[0]
  std::vector<std::string> environment;  // all of it, "NAME=VALUE"
  // File to which standard output and errors are appended; empty: the parent's
  // own output and errors.
  std::string output_path;
  // The child shares the parent's standard input and process group, as a
  // program that a shell has started. Ctrl-C then reaches both.
  bool in_foreground = false;
  // Descriptors that stay open in the child, under the same numbers.
  std::vector<int> descriptors;
  // The child gets it as descriptor 3, as from systemd (sd_listen_fds(3)).
  int listening_socket = -1;
  // No descendant of the child outlives it or the parent either. For that, a
  // guardian stands between the two, which ends as the child has.
  bool has_guardian = false;
  // Lets the descendants outlive the child, until a deadline; see guardian.h.
  GuardedJob* job = nullptr;
};

class ChildProcess {
 public:
  // A program that cannot be run says why, and ends with exit code 127. Errors:
  // kUnavailable (no process or no output file, with errno).
  static absl::StatusOr<ChildProcess> Start(const ChildOptions& options);

  ChildProcess(ChildProcess&& other) noexcept;
  ChildProcess& operator=(ChildProcess&& other) noexcept;
  ~ChildProcess();

  // Of the program, also if it has a guardian.
  pid_t pid() const { return program_pid_; }
  // As pid() if it has none.
  pid_t guardian_pid() const { return pid_; }
  void Signal(int signal) const;
  // Returns true once the process has ended, false at the end of the time.
  bool WaitFor(absl::Duration timeout);
  bool Ended() { return WaitFor(absl::ZeroDuration()); }

  // REQUIRES for all: the process has ended.
  bool killed() const;
  int exit_code() const;  // 128 + signal if a signal killed it
  // "exit code 2", "signal 9 (Killed)".
  std::string HowItEnded() const;

 private:
  ChildProcess(pid_t pid, pid_t program_pid, bool is_job)
      : pid_(pid), program_pid_(program_pid), is_job_(is_job) {}

  pid_t pid_ = -1;
  pid_t program_pid_ = -1;
  bool is_job_ = false;
  std::optional<int> wait_status_;
};

// The environment of this process, "NAME=VALUE".
std::vector<std::string> OwnEnvironment();
// Sets a variable of such an environment, in place of its earlier value.
void SetVariable(std::vector<std::string>* environment, const std::string& name,
                 const std::string& value);
// Adds a library to LD_PRELOAD, after those that are there. kInvalidArgument:
// the dynamic linker cannot take this path.
absl::Status Preload(std::vector<std::string>* environment,
                     const std::string& library);

}  // namespace whale

#endif  // WHALE_COMMON_CHILD_PROCESS_H_
