#include "daemon/base/log_queue.h"

#include <alloca.h>
#include <sys/mman.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "absl/synchronization/notification.h"
#include "common/check.h"
#include "common/memory_loss.h"
#include "daemon/base/logging.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::daemon::log_queue_test {
namespace {

using ::testing::ElementsAre;

constexpr int kLongMs = 120'000;

class LogQueueTest : public ::testing::Test {
 protected:
  bool Write(std::string_view line) {
    reads_.WaitForNotification();
    if (is_full_) return false;
    written_.emplace_back(line);
    return true;
  }

  absl::Notification reads_;
  std::atomic<bool> is_full_ = false;
  std::vector<std::string> written_;  // the writer's until a flush
  LogQueue queue_{
      {.write = [this](std::string_view line) { return Write(line); },
       .reopen = [this] { is_full_ = false; },
       .on_gap =
           [this](uint64_t lines) { queue_.Push(std::to_string(lines)); }},
      /*max_bytes=*/8};
};

TEST_F(LogQueueTest, HungLogDropsWhatDoesNotFitAndSaysSoLater) {
  for (const char* line : {"aaa", "bbb", "ccc", "ddd"}) queue_.Push(line);
  EXPECT_EQ(queue_.dropped(), 2U);
  EXPECT_FALSE(queue_.Flush(/*timeout_ms=*/1));
  reads_.Notify();
  ASSERT_TRUE(queue_.Flush(kLongMs));
  EXPECT_THAT(written_, ElementsAre("aaa", "bbb", "2"));
}

TEST_F(LogQueueTest, FailedWritesAreCountedUntilTheLogIsReopened) {
  is_full_ = true;
  reads_.Notify();
  queue_.Push("aaa");
  ASSERT_TRUE(queue_.Flush(kLongMs));
  EXPECT_EQ(queue_.dropped(), 1U);
  queue_.Reopen();
  queue_.Push("bbb");
  ASSERT_TRUE(queue_.Flush(kLongMs));
  EXPECT_THAT(written_, ElementsAre("bbb", "1"));
}

void LogLastLines() {
  WHALE_CHECK(StartLogging({}, "test").ok());
  for (int i = 0; i < 200; ++i) Log(LogLevel::kInfo, "earlier");
  Log(LogLevel::kInfo, "the last line");
}

// A page of an empty file raises SIGBUS.
void TouchLostMemory() {
  WatchedMapping::TakeSignal();
  void* const page = mmap(nullptr, 1, PROT_WRITE, MAP_SHARED,
                          memfd_create("empty", MFD_CLOEXEC), 0);
  *static_cast<volatile char*>(page) = 1;
}

void OverflowStack() {
  constexpr size_t kPageBytes = 4096;
  while (true) *static_cast<volatile char*>(alloca(kPageBytes)) = 1;
}

TEST(LoggingDeathTest, LastLinesBeforeACrashArrive) {
  EXPECT_EXIT((LogLastLines(), std::abort()),
              ::testing::KilledBySignal(SIGABRT), "test: the last line");
  EXPECT_EXIT((LogLastLines(), TouchLostMemory()),
              ::testing::KilledBySignal(SIGBUS), "test: the last line");
}

TEST(LoggingDeathTest, CrashNamesItsSignalTheReleaseAndABacktrace) {
  const std::string release = "the last line\nwhale [0-9.]+ .* crashed with ";
  EXPECT_EXIT((LogLastLines(), std::abort()),
              ::testing::KilledBySignal(SIGABRT),
              release + "SIGABRT; backtrace:\n.*daemon_tests");
  EXPECT_EXIT((LogLastLines(), WatchedMapping::TakeSignal(), raise(SIGBUS)),
              ::testing::KilledBySignal(SIGBUS), release + "SIGBUS");
  EXPECT_DEATH((LogLastLines(), OverflowStack()), release + "SIGSEGV");
}

}  // namespace
}  // namespace whale::daemon::log_queue_test
