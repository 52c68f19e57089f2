#include "tests/process/processes.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "common/check.h"

namespace whale::process_test {
namespace {

using SteadyClock = std::chrono::steady_clock;

// Waits until the process is gone, all threads of it.
bool AwaitEnd(int pidfd, int timeout_ms) {
  pollfd poll_entry = {.fd = pidfd, .events = POLLIN, .revents = 0};
  int ready;
  do {
    ready = poll(&poll_entry, 1, timeout_ms);
  } while (ready < 0 && errno == EINTR);
  return ready == 1;
}

bool IsZombie(const std::filesystem::path& process) {
  const std::string stat = ReadFile(process / "stat");
  const size_t end_of_name = stat.rfind(')');
  return end_of_name != std::string::npos && stat.size() > end_of_name + 2 &&
         stat[end_of_name + 2] == 'Z';
}

}  // namespace

std::unique_ptr<ChildProcess> StartChild(
    const std::vector<std::string>& arguments, const std::string& tag,
    const std::string& output_path) {
  ChildOptions options{.arguments = arguments,
                       .environment = OwnEnvironment(),
                       .output_path = output_path};
  options.environment.push_back(std::string(kTagVariable) + "=" + tag);
  absl::StatusOr<ChildProcess> child = ChildProcess::Start(options);
  WHALE_CHECK_MSG(child.ok(), "start of a test's child");
  return std::make_unique<ChildProcess>(*std::move(child));
}

CommandResult RunCommand(const std::vector<std::string>& arguments,
                         const std::string& tag, int timeout_ms) {
  char output_path[] = "/tmp/whale-test-output.XXXXXX";
  close(mkstemp(output_path));
  CommandResult result;
  {
    const auto child = StartChild(arguments, tag, output_path);
    if (!child->WaitFor(absl::Milliseconds(timeout_ms))) {
      child->Signal(SIGKILL);
      child->WaitFor(absl::InfiniteDuration());
    }
    result.exit_code = child->exit_code();
  }
  result.output = ReadFile(output_path);
  unlink(output_path);
  return result;
}

std::vector<pid_t> FindTagged(const std::string& tag) {
  const std::string entry = std::string(kTagVariable) + "=" + tag;
  std::vector<pid_t> found;
  for (const auto& process : std::filesystem::directory_iterator("/proc")) {
    const std::string name = process.path().filename();
    if (name.find_first_not_of("0123456789") != std::string::npos) continue;
    const pid_t pid = static_cast<pid_t>(std::stol(name));
    if (pid == getpid() || IsZombie(process.path())) continue;
    // The variables are separated by zero bytes.
    const std::string environment = '\0' + ReadFile(process.path() / "environ");
    if (environment.find('\0' + entry + '\0') != std::string::npos) {
      found.push_back(pid);
    }
  }
  return found;
}

void KillAndAwait(const std::vector<pid_t>& pids) {
  std::vector<int> pidfds;
  for (const pid_t pid : pids) {
    const int pidfd = static_cast<int>(syscall(SYS_pidfd_open, pid, 0));
    if (pidfd >= 0) pidfds.push_back(pidfd);
  }
  for (const int pidfd : pidfds) {
    syscall(SYS_pidfd_send_signal, pidfd, SIGKILL, nullptr, 0);
  }
  for (const int pidfd : pidfds) {
    AwaitEnd(pidfd, -1);
    close(pidfd);
  }
}

std::string CommandLineOf(pid_t pid) {
  std::string line = ReadFile("/proc/" + std::to_string(pid) + "/cmdline");
  std::replace(line.begin(), line.end(), '\0', ' ');
  return line;
}

bool WaitFor(const std::function<bool()>& condition, int timeout_ms) {
  const auto deadline =
      SteadyClock::now() + std::chrono::milliseconds(timeout_ms);
  // Many conditions start a process, so the tries become less frequent.
  constexpr int kMaxPauseMs = 200;
  for (int pause_ms = 5; !condition();
       pause_ms = std::min(pause_ms * 3 / 2, kMaxPauseMs)) {
    if (SteadyClock::now() >= deadline) return false;
    poll(nullptr, 0, pause_ms);
  }
  return true;
}

std::string ProgramPath(const std::string& name) {
  return std::filesystem::read_symlink("/proc/self/exe")
             .parent_path()
             .parent_path() /
         name;
}

std::string ReadFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream content;
  content << file.rdbuf();
  return content.str();
}

std::vector<std::string> ListFolder(const std::string& path) {
  std::vector<std::string> names;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(path, error)) {
    names.push_back(entry.path().filename());
  }
  std::sort(names.begin(), names.end());
  return names;
}

}  // namespace whale::process_test
