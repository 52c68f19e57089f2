#include "daemon/base/crashes.h"

#include <alloca.h>
#include <sys/resource.h>

#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <latch>
#include <thread>

#include "common/signal_stack.h"
#include "gtest/gtest.h"

namespace whale::daemon::crashes_test {

// The address to which abort() would return is already outside this function.
[[gnu::noinline, noreturn]] void EndWithAbort() { std::abort(); }

[[gnu::noinline]] void FillTheStack() {
  constexpr size_t kPageBytes = 4096;
  while (true) *static_cast<volatile char*>(alloca(kPageBytes)) = 1;
}

namespace {

using ::testing::KilledBySignal;

void OverflowOnTwoThreads() {
  std::latch both(2);
  const auto run = [&both] {
    const SignalStack stack;
    both.arrive_and_wait();
    FillTheStack();
  };
  const std::jthread first(run);
  const std::jthread second(run);
}

void AllowNoMoreDescriptors() {
  const rlimit none = {.rlim_cur = 1, .rlim_max = 1};  // poll() needs one
  setrlimit(RLIMIT_NOFILE, &none);
}

TEST(CrashesDeathTest, ReportNamesTheFunctionAndItsFile) {
  EXPECT_EXIT((ReportCrashes(), EndWithAbort()), KilledBySignal(SIGABRT),
              "\nwhale::daemon::crashes_test::EndWithAbort\\(\\) in "
              "[^\n]*daemon_tests");
}

TEST(CrashesDeathTest, ReportNamesTheFunctionThatOverflowsTheStack) {
  EXPECT_DEATH((ReportCrashes(), FillTheStack()),
               "\nwhale::daemon::crashes_test::FillTheStack\\(\\) in ");
}

TEST(CrashesDeathTest, SecondCrashDoesNotCutTheReportShort) {
  EXPECT_DEATH((ReportCrashes(), OverflowOnTwoThreads()),
               "FillTheStack.*OverflowOnTwoThreads");
}

TEST(CrashesDeathTest, ReportHasOffsetsIfNoFileCanBeOpened) {
  EXPECT_EXIT((ReportCrashes(), AllowNoMoreDescriptors(), EndWithAbort()),
              KilledBySignal(SIGABRT), "daemon_tests[^\n]*0x[0-9a-f]+");
}

}  // namespace
}  // namespace whale::daemon::crashes_test
