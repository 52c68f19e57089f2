#include "common/job_thread.h"

#include <pthread.h>

#include <csignal>
#include <cstddef>
#include <future>
#include <memory>
#include <stop_token>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "common/check.h"
#include "common/quiet_thread.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::job_thread_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using enum JobThread::Start;

// While one exists, no thread can start, because no stack of the default size
// fits into the address space. RLIMIT_NPROC would not apply to root.
class NoMoreThreads {
 public:
  NoMoreThreads() {
    WHALE_CHECK(pthread_getattr_default_np(&before_) == 0);
    pthread_attr_t huge;
    pthread_attr_init(&huge);
    WHALE_CHECK(pthread_attr_setstacksize(&huge, size_t{1} << 60) == 0);
    WHALE_CHECK(pthread_setattr_default_np(&huge) == 0);
    pthread_attr_destroy(&huge);
  }
  ~NoMoreThreads() {
    pthread_setattr_default_np(&before_);
    pthread_attr_destroy(&before_);
  }

 private:
  pthread_attr_t before_;
};

bool IsBlocked(int signal) {
  sigset_t mask;
  pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  return sigismember(&mask, signal) == 1;
}

std::thread::id ThreadOfAJob(JobThread* thread) {
  std::promise<std::thread::id> id;
  std::future<std::thread::id> result = id.get_future();
  thread->Add([id = std::move(id)](const std::stop_token&) mutable {
    id.set_value(std::this_thread::get_id());
  });
  return result.get();
}

TEST(QuietThreadTest, BlocksSignalsButNotFaults) {
  std::jthread thread;
  const auto run = [] {
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1}) {
      EXPECT_TRUE(IsBlocked(signal)) << signal;
    }
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) {
      EXPECT_FALSE(IsBlocked(fault)) << fault;
    }
  };
  EXPECT_TRUE(StartQuietThread(run, &thread).ok());
  EXPECT_FALSE(IsBlocked(SIGTERM));
}

TEST(QuietThreadTest, ReportsTheLimitOfThreads) {
  const NoMoreThreads limit;
  std::jthread thread;
  const absl::Status status = StartQuietThread([] {}, &thread);
  EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
  EXPECT_THAT(status.ToString(), HasSubstr("ulimit -u"));
  EXPECT_FALSE(thread.joinable());
  EXPECT_FALSE(IsBlocked(SIGTERM));
}

TEST(JobThreadTest, RunsJobsInOrderWithoutSignals) {
  for (const JobThread::Start start : {kAtOnce, kWithFirstJob}) {
    std::vector<int> order;
    JobThread thread(start);
    for (int i = 0; i < 3; ++i) {
      thread.Add([&order, i](const std::stop_token&) {
        EXPECT_TRUE(IsBlocked(SIGTERM));
        order.push_back(i);
      });
    }
    thread.Stop();
    EXPECT_THAT(order, ElementsAre(0, 1, 2));
  }
}

TEST(JobThreadTest, JobsBehindOneThatHangsLearnOfTheStop) {
  std::promise<void> begun;
  std::promise<void> released;
  std::vector<bool> stops;
  JobThread thread(kAtOnce);
  thread.Add([&](const std::stop_token& stop) {
    stops.push_back(stop.stop_requested());
    begun.set_value();
    released.get_future().wait();
  });
  thread.Add([&](const std::stop_token& stop) {
    stops.push_back(stop.stop_requested());
  });
  begun.get_future().wait();
  thread.RequestStop();
  released.set_value();
  thread.Stop();
  EXPECT_THAT(stops, ElementsAre(false, true));
}

TEST(JobThreadTest, JobAndItsDestructorMayAddJobsDuringTheStop) {
  std::promise<void> stopping;
  int runs = 0;
  JobThread thread(kWithFirstJob);
  const auto add = [&](void*) {
    thread.Add([&runs](const std::stop_token&) { ++runs; });
  };
  thread.Add(
      [&, last = std::shared_ptr<void>(nullptr, add)](const std::stop_token&) {
        stopping.get_future().wait();
        add(nullptr);
      });
  thread.RequestStop();
  stopping.set_value();
  thread.Stop();
  EXPECT_EQ(runs, 2);
}

TEST(JobThreadTest, ManyCallersShareOneThread) {
  constexpr int kCallers = 4;
  constexpr int kJobs = 500;
  int runs = 0;
  {
    JobThread thread(kWithFirstJob);
    std::vector<std::jthread> callers(kCallers);
    for (std::jthread& caller : callers) {
      caller = std::jthread([&] {
        for (int i = 0; i < kJobs; ++i) {
          thread.Add([&runs](const std::stop_token&) { ++runs; });
        }
      });
    }
  }
  EXPECT_EQ(runs, kCallers * kJobs);
}

TEST(JobThreadTest, AtTheLimitOfThreadsOnlyALibrarysCallerRunsTheJob) {
  JobThread of_daemon(kAtOnce);
  JobThread of_library(kWithFirstJob);
  {
    const NoMoreThreads limit;
    EXPECT_NE(ThreadOfAJob(&of_daemon), std::this_thread::get_id());
    EXPECT_EQ(ThreadOfAJob(&of_library), std::this_thread::get_id());
  }
  EXPECT_NE(ThreadOfAJob(&of_library), std::this_thread::get_id());
}

TEST(JobThreadDeathTest, JobAfterTheStopIsABug) {
  for (const JobThread::Start start : {kAtOnce, kWithFirstJob}) {
    JobThread thread(start);
    thread.Stop();
    EXPECT_DEATH(thread.Add([](const std::stop_token&) {}), "has_ended_");
  }
}

}  // namespace
}  // namespace whale::job_thread_test
