#include "common/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <climits>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/file_descriptor.h"
#include "common/guardian.h"
#include "common/ownership.h"
#include "common/printable.h"

namespace whale {
namespace {

constexpr size_t kPidDigits = 10;

std::vector<char*> Pointers(std::vector<std::string>* words) {
  std::vector<char*> pointers;
  pointers.reserve(words->size() + 1);
  for (std::string& word : *words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

// Runs in the child, as Exec. `pid_text` has room for a process id.
void PassSocket(int socket, char* pid_text) {
  constexpr int kFirstPassed = 3;
  dup2(socket, kFirstPassed);
  fcntl(kFirstPassed, F_SETFD, 0);
  *std::to_chars(pid_text, pid_text + kPidDigits, getpid()).ptr = '\0';
}

// Runs in the child, as Exec. Unlike strerror, strerrordesc_np takes no lock.
void SayWhyNotRun(const char* program, std::string_view shown, int error) {
  const char* why = strerrordesc_np(error);
  if (error == ENOENT && strchr(program, '/') != nullptr &&
      access(program, F_OK) == 0) {
    why =
        "its interpreter is missing; check its #! line, also for a Windows "
        "line end";
  }
  const std::string_view parts[] = {"whale: cannot run ", shown, ": ",
                                    why != nullptr ? why : "unknown error",
                                    "\n"};
  for (const std::string_view part : parts) {
    if (write(STDERR_FILENO, part.data(), part.size()) < 0) return;
  }
}

// Runs in the child between fork and exec: only async-signal-safe calls.
[[noreturn]] void Exec(const ChildOptions& options, pid_t parent, int output,
                       const char* program, std::string_view shown,
                       char* const* arguments, char* const* environment,
                       char* pid_text) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != parent) _exit(127);  // it died before the line above
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  if (!options.in_foreground) {
    setpgid(0, 0);
    dup2(open("/dev/null", O_RDONLY), STDIN_FILENO);
  }
  for (const int descriptor : options.descriptors) {
    fcntl(descriptor, F_SETFD, 0);
  }
  if (output >= 0) {
    dup2(output, STDOUT_FILENO);
    dup2(output, STDERR_FILENO);
  }
  if (pid_text != nullptr) PassSocket(options.listening_socket, pid_text);
  execvpe(program, arguments, environment);
  SayWhyNotRun(program, shown, errno);
  _exit(127);
}

void AwaitExit(pid_t pid, absl::Duration timeout) {
  const int timeout_ms = static_cast<int>(
      std::min<int64_t>(absl::ToInt64Milliseconds(timeout), INT_MAX));
  const FileDescriptor process(
      static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
  if (!process.valid() && errno == ESRCH) return;
  pollfd event{process.get(), POLLIN, 0};
  while (poll(&event, 1, timeout_ms) < 0 && errno == EINTR) {
  }
}

}  // namespace

absl::StatusOr<ChildProcess> ChildProcess::Start(const ChildOptions& options) {
  FileDescriptor output;
  if (!options.output_path.empty()) {
    output = OpenOrCreate(options.output_path, O_WRONLY | O_APPEND);
    if (!output.valid()) {
      return absl::UnavailableError(absl::StrCat(
          "cannot write ", options.output_path, ": ", strerror(errno)));
    }
  }
  std::vector<std::string> arguments = options.arguments;
  std::vector<std::string> environment = options.environment;
  char* pid_text = nullptr;
  if (options.listening_socket >= 0) {
    SetVariable(&environment, "LISTEN_FDS", "1");
    SetVariable(&environment, "LISTEN_PID", std::string(kPidDigits + 1, '0'));
    pid_text = &environment.back()[environment.back().find('=') + 1];
  }
  const std::string& program =
      options.program.empty() ? options.arguments[0] : options.program;
  const std::string shown = PrintableLine(program);
  const std::vector<char*> argv = Pointers(&arguments);
  const std::vector<char*> envp = Pointers(&environment);
  int ends[2] = {-1, -1};
  const bool can_fork = !options.has_guardian || pipe2(ends, O_CLOEXEC) == 0;
  const FileDescriptor from_guardian(ends[0]);
  FileDescriptor to_parent(ends[1]);
  pid_t parent = getpid();
  const pid_t pid = can_fork ? fork() : -1;
  if (pid == 0) {
    if (options.has_guardian) {
      BecomeGuardian(std::exchange(parent, getpid()), to_parent.get(),
                     options.job);
    }
    Exec(options, parent, output.get(), program.c_str(), shown, argv.data(),
         envp.data(), pid_text);
  }
  if (pid < 0) {
    return absl::UnavailableError(
        absl::StrCat("cannot start a process: ", strerror(errno)));
  }
  to_parent.Reset();
  pid_t program_pid = pid;
  while (options.has_guardian &&
         read(from_guardian.get(), &program_pid, sizeof(program_pid)) < 0 &&
         errno == EINTR) {
  }
  return ChildProcess(pid, program_pid, options.job != nullptr);
}

ChildProcess::ChildProcess(ChildProcess&& other) noexcept
    : pid_(std::exchange(other.pid_, -1)),
      program_pid_(other.program_pid_),
      is_job_(other.is_job_),
      wait_status_(other.wait_status_) {}

ChildProcess& ChildProcess::operator=(ChildProcess&& other) noexcept {
  std::swap(pid_, other.pid_);
  std::swap(program_pid_, other.program_pid_);
  std::swap(is_job_, other.is_job_);
  std::swap(wait_status_, other.wait_status_);
  return *this;
}

ChildProcess::~ChildProcess() {
  if (pid_ < 0 || Ended()) return;
  kill(pid_, pid_ == program_pid_ ? SIGKILL : kGuardianKillSignal);
  kill(pid_, SIGCONT);
  waitpid(pid_, nullptr, 0);
}

void ChildProcess::Signal(int signal) const {
  if (!wait_status_) kill(program_pid_, signal);
}

bool ChildProcess::WaitFor(absl::Duration timeout) {
  if (wait_status_) return true;
  AwaitExit(pid_, timeout);
  int wait_status = 0;
  if (waitpid(pid_, &wait_status, WNOHANG) == pid_) wait_status_ = wait_status;
  // The program dies with a guardian that is killed, but a moment later. That
  // of a job may have ended long ago, so its id may be another's.
  if (wait_status_ && killed() && program_pid_ != pid_ && !is_job_) {
    AwaitExit(program_pid_, absl::Seconds(5));
  }
  return wait_status_.has_value();
}

bool ChildProcess::killed() const { return WIFSIGNALED(*wait_status_); }

int ChildProcess::exit_code() const {
  return killed() ? 128 + WTERMSIG(*wait_status_) : WEXITSTATUS(*wait_status_);
}

std::string ChildProcess::HowItEnded() const {
  if (!killed()) return absl::StrCat("exit code ", exit_code());
  const int signal = WTERMSIG(*wait_status_);
  return absl::StrCat("signal ", signal, " (", strsignal(signal), ")");
}

std::vector<std::string> OwnEnvironment() {
  std::vector<std::string> variables;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    variables.emplace_back(*variable);
  }
  return variables;
}

void SetVariable(std::vector<std::string>* environment, const std::string& name,
                 const std::string& value) {
  const std::string prefix = name + "=";
  std::erase_if(*environment, [&](const std::string& variable) {
    return variable.starts_with(prefix);
  });
  environment->push_back(prefix + value);
}

absl::Status Preload(std::vector<std::string>* environment,
                     const std::string& library) {
  if (library.find_first_of(" :") != std::string::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot preload ", library,
        ", because its path has a space or a colon; install Whale elsewhere"));
  }
  const std::string prefix = "LD_PRELOAD=";
  std::string libraries = library;
  for (const std::string& variable : *environment) {
    if (variable.starts_with(prefix) && variable != prefix) {
      libraries = absl::StrCat(variable.substr(prefix.size()), ":", library);
    }
  }
  SetVariable(environment, "LD_PRELOAD", libraries);
  return absl::OkStatus();
}

}  // namespace whale
