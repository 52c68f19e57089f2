// kill(2) for processes that load the mock. A process that is stopped while it
// holds the mock's lock would stop all devices, which no real host can do.
#include <sys/syscall.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>

#include "fabric/verbs/mock/network.h"

namespace whale::fabric::verbs::mock {
namespace {

// Somebody else may continue the process before all its threads have stopped.
constexpr int64_t kMaxStopNs = 2'000'000'000;

bool HasRunningThread(pid_t process) {
  std::error_code error;
  std::filesystem::directory_iterator thread(
      "/proc/" + std::to_string(process) + "/task", error);
  for (; !error && thread != end(thread); thread.increment(error)) {
    std::string stat;
    std::getline(std::ifstream(thread->path() / "stat"), stat);
    if (stat.find(") R ") != std::string::npos ||
        stat.find(") S ") != std::string::npos) {
      return true;
    }
  }
  return false;
}

int SendSignal(pid_t process, int number) {
  return static_cast<int>(syscall(SYS_kill, process, number));
}

}  // namespace

extern "C" int kill(pid_t pid, int sig) noexcept {
  if (sig != SIGSTOP || pid <= 0 || pid == getpid())
    return SendSignal(pid, sig);
  const Lock lock;
  if (SendSignal(pid, sig) != 0) return -1;
  const int64_t until_ns = NowNs() + kMaxStopNs;
  while (HasRunningThread(pid) && NowNs() < until_ns) usleep(200);
  return 0;
}

}  // namespace whale::fabric::verbs::mock
