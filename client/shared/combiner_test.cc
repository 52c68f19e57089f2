// The combiner on an engine without locks of its own for what only the driver
// may touch. So the thread sanitizer sees any two threads in it at once.
#include "client/shared/combiner.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <new>
#include <thread>
#include <utility>
#include <vector>

#include "client/shared/forks.h"

namespace whale::client::combiner_test {
namespace {

using Clock = std::chrono::steady_clock;

class FakeEngine final : public Combiner::Engine {
 public:
  void Poll(std::chrono::nanoseconds wait) override {
    EXPECT_FALSE(is_stopped);
    if (ready.empty()) {
      std::unique_lock lock(mutex_);
      woken_.wait_for(lock, wait, [this] { return is_woken_; });
      is_woken_ = false;
    }
    max_batch = std::max(max_batch, ready.size());
    for (const auto& done : std::exchange(ready, {})) done();
  }
  void Wake() override {
    ++wakes;
    const std::lock_guard lock(mutex_);
    is_woken_ = true;
    woken_.notify_one();
  }
  void Stop() override { is_stopped = true; }

  std::vector<std::function<void()>> ready;  // they finish with the next Poll
  size_t max_batch = 0;
  bool is_stopped = false;
  std::atomic<int> wakes = 0;

 private:
  std::mutex mutex_;
  std::condition_variable woken_;
  bool is_woken_ = false;
};

class CombinerTest : public testing::Test {
 protected:
  // A call that returns the next number.
  int Count() {
    Combiner::Seat seat;
    int number = 0;
    const auto finish = [&] {
      number = ++counter_;
      combiner_->Signal(&seat);
    };
    const absl::Status status =
        combiner_->Run(&seat, [&] { engine_.ready.emplace_back(finish); });
    return status.ok() ? number : -1;
  }
  // Starts a thread with a call that only Close ends. Returns once it waits.
  void StartStalledCall() {
    const int before = stalled_;
    threads_.emplace_back([this, combiner = combiner_.get()] {
      Combiner::Seat seat;
      EXPECT_TRUE(
          absl::IsCancelled(combiner->Run(&seat, [this] { ++stalled_; })));
      EXPECT_TRUE(engine_.is_stopped);
    });
    while (stalled_ == before) std::this_thread::yield();
  }
  void Join() {
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
  }
  void TearDown() override {
    combiner_.reset();
    Join();
  }

  FakeEngine engine_;
  std::unique_ptr<Combiner> combiner_ = std::make_unique<Combiner>(&engine_);
  int counter_ = 0;
  std::atomic<int> stalled_ = 0;
  std::vector<std::thread> threads_;
};

TEST_F(CombinerTest, SingleCallerWakesNobody) {
  for (int i = 1; i <= 100; ++i) ASSERT_EQ(Count(), i);
  EXPECT_EQ(engine_.wakes, 0);
}

TEST_F(CombinerTest, EachOfManyCallsGetsItsOwnResult) {
  constexpr int kThreads = 256;
  constexpr int kCalls = 40;
  std::vector<int> numbers(kThreads * kCalls);
  for (int t = 0; t < kThreads; ++t) {
    threads_.emplace_back([&, t] {
      for (int i = 0; i < kCalls; ++i) numbers[t * kCalls + i] = Count();
    });
  }
  Join();
  std::ranges::sort(numbers);
  for (int i = 0; i < kThreads * kCalls; ++i) ASSERT_EQ(numbers[i], i + 1);
}

TEST_F(CombinerTest, QueuedCallsStartTogether) {
  for (int i = 0; i < 9; ++i) {
    combiner_->Post([this] { engine_.ready.emplace_back([] {}); });
  }
  EXPECT_EQ(Count(), 1);
  EXPECT_EQ(engine_.max_batch, 10U);
}

TEST_F(CombinerTest, StalledCallsHoldNobodyUp) {
  for (int i = 0; i < 3; ++i) StartStalledCall();
  for (int i = 1; i <= 1000; ++i) ASSERT_EQ(Count(), i);
}

// A driver whose deadline passes must not leave the others without one.
TEST_F(CombinerTest, WaitsThatTimeOutHandOver) {
  std::atomic<bool> is_over = false;
  for (int t = 0; t < 4; ++t) {
    threads_.emplace_back([&, t] {
      Combiner::Seat seat;
      while (!is_over) {
        const auto deadline = Clock::now() + std::chrono::microseconds(30 * t);
        EXPECT_TRUE(combiner_->Await(&seat, deadline).ok());
        EXPECT_GE(Clock::now(), deadline);
      }
    });
  }
  for (int i = 1; i <= 300; ++i) EXPECT_EQ(Count(), i);
  is_over = true;
  Join();
}

TEST_F(CombinerTest, CloseEndsAllCallsAndRefusesLaterOnes) {
  StartStalledCall();
  for (int t = 0; t < 16; ++t) {
    threads_.emplace_back([this] {
      while (Count() > 0) {
      }
      EXPECT_TRUE(engine_.is_stopped);
    });
  }
  while (Count() < 1000) {
  }
  threads_.emplace_back([this] { combiner_->Close(); });
  combiner_->Close();
  Join();
  EXPECT_EQ(Count(), -1);
}

TEST_F(CombinerTest, LackOfMemoryInATaskEndsAllCalls) {
  StartStalledCall();
  Combiner::Seat seat;
  EXPECT_TRUE(
      absl::IsCancelled(combiner_->Run(&seat, [] { throw std::bad_alloc(); })));
}

TEST_F(CombinerTest, CallsOfAForkedChildFail) {
  const OpenClient open;
  StartStalledCall();
  const pid_t child = fork();
  if (child == 0) _exit(Count() == -1 ? 7 : 1);
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(WEXITSTATUS(status), 7);
  EXPECT_EQ(Count(), 1);
}

}  // namespace
}  // namespace whale::client::combiner_test
