#include "daemon/base/crashes.h"

#include <execinfo.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/memory_loss.h"
#include "common/signal_stack.h"
#include "common/write_all.h"
#include "daemon/base/version.h"

namespace whale::daemon {
namespace {

constexpr std::pair<int, const char*> kCrashSignals[] = {{SIGABRT, "SIGABRT"},
                                                         {SIGSEGV, "SIGSEGV"},
                                                         {SIGILL, "SIGILL"},
                                                         {SIGFPE, "SIGFPE"},
                                                         {SIGBUS, "SIGBUS"}};
constexpr int kMaxFrames = 40;
constexpr int kWaitForOutputMs = 1000;

struct Crash {
  struct sigaction earlier_action = {};
  // Made in advance, since the heap may be what is corrupt. Never destroyed.
  const std::string* line = nullptr;
};
std::array<Crash, NSIG> crashes;
bool (*flush)() = nullptr;

void ReportCrash(int signal) {
  // Writing to a full pipe would keep the process from ending.
  pollfd output{STDERR_FILENO, POLLOUT, 0};
  if ((flush != nullptr && !flush()) ||
      poll(&output, 1, kWaitForOutputMs) != 1) {
    return;
  }
  if (WriteAll(STDERR_FILENO, *crashes[signal].line) != 0) return;
  std::array<void*, kMaxFrames> frames{};
  backtrace_symbols_fd(frames.data(), backtrace(frames.data(), kMaxFrames),
                       STDERR_FILENO);
}

void OnCrash(int signal, siginfo_t* info, void* /*context*/) {
  sigaction(signal, &crashes[signal].earlier_action, nullptr);
  ReportCrash(signal);
  // A fault comes again by itself, with its address for the core dump.
  if (info->si_code <= 0) raise(signal);
}

}  // namespace

void ReportCrashes(bool (*flush_log)()) {
  flush = flush_log;
  if (crashes[SIGABRT].line != nullptr) return;
  static thread_local const SignalStack stack;
  // The first call loads a library, which is not safe in a signal handler.
  void* frame = nullptr;
  backtrace(&frame, 1);
  struct sigaction action = {};
  action.sa_sigaction = &OnCrash;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (const auto& [signal, name] : kCrashSignals) {
    crashes[signal].line = new std::string(absl::StrCat(
        "whale ", Version(), " has crashed with ", name, "; backtrace:\n"));
    sigaction(signal, &action, &crashes[signal].earlier_action);
  }
  // Servers take SIGBUS over.
  WatchedMapping::BeforeFatalLoss([] { ReportCrash(SIGBUS); });
}

}  // namespace whale::daemon
