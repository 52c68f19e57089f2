#include "daemon/base/crashes.h"

#include <poll.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/memory_loss.h"
#include "common/signal_stack.h"
#include "common/write_all.h"
#include "daemon/base/backtrace.h"
#include "daemon/base/version.h"

namespace whale::daemon {
namespace {

constexpr std::pair<int, const char*> kCrashSignals[] = {{SIGABRT, "SIGABRT"},
                                                         {SIGSEGV, "SIGSEGV"},
                                                         {SIGILL, "SIGILL"},
                                                         {SIGFPE, "SIGFPE"},
                                                         {SIGBUS, "SIGBUS"}};
constexpr int kWaitForOutputMs = 1000;
constexpr int kWaitForReportMs = 3000;

struct Crash {
  struct sigaction earlier_action = {};
  // Made in advance, since the heap may be what is corrupt. Never destroyed.
  const std::string* line = nullptr;
};
std::array<Crash, NSIG> crashes;
bool (*flush)() = nullptr;
std::atomic<bool> has_report_begun = false;
std::atomic<bool> has_report_ended = false;

void WriteCrashReport(int signal) {
  // Writing to a full pipe would keep the process from ending.
  pollfd output{STDERR_FILENO, POLLOUT, 0};
  if ((flush != nullptr && !flush()) ||
      poll(&output, 1, kWaitForOutputMs) != 1) {
    return;
  }
  if (WriteAll(STDERR_FILENO, *crashes[signal].line) != 0) return;
  WriteBacktrace(STDERR_FILENO);
}

// Several workers may run into the same bug. Looking up the names takes a
// while, and the second crash must not end the process in that time.
void ReportCrash(int signal) {
  if (!has_report_begun.exchange(true)) {
    WriteCrashReport(signal);
    has_report_ended = true;
  }
  // The report never ends if it is the report itself that has crashed.
  for (int ms = 0; ms < kWaitForReportMs && !has_report_ended; ++ms) {
    poll(nullptr, 0, 1);
  }
}

void OnCrash(int signal, siginfo_t* info, void* /*context*/) {
  ReportCrash(signal);
  sigaction(signal, &crashes[signal].earlier_action, nullptr);
  // A fault comes again by itself, with its address for the core dump.
  if (info->si_code <= 0) raise(signal);
}

}  // namespace

void ReportCrashes(bool (*flush_log)()) {
  flush = flush_log;
  if (crashes[SIGABRT].line != nullptr) return;
  static thread_local const SignalStack stack;
  PrepareBacktraces();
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
