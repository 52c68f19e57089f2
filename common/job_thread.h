// A thread that runs jobs one after the other, for callers that must not wait.
//
// Every job runs exactly once, also if the stop has begun before its turn. Its
// token tells it so, and the job then decides whether it does its work, reports
// a failure or just returns. The thread gets none of the program's signals.
//
// Thread-safety: Add from any thread, also from a job; the other functions only
// from the owner's. Jobs run and are destroyed without a lock. Ordering: that
// of Add. Ownership: the destructor waits for the jobs, so declare this after
// the members that they use. A forked child has no such thread, and must
// neither use nor destroy its copy of this object.
#ifndef WHALE_COMMON_JOB_THREAD_H_
#define WHALE_COMMON_JOB_THREAD_H_

#include <condition_variable>
#include <deque>
#include <mutex>
#include <stop_token>
#include <thread>

#include "absl/functional/any_invocable.h"

namespace whale {

class JobThread {
 public:
  using Job = absl::AnyInvocable<void(const std::stop_token& stop)>;

  // When the thread starts, and what happens at the limit of threads.
  enum class Start {
    // For a daemon, whose callers must never run a job. If the thread cannot
    // start, the process aborts, as it does for the daemon's other threads.
    kAtOnce,
    // For a library. If the thread cannot start, Add runs the job itself, and
    // the next Add tries again.
    kWithFirstJob,
  };

  explicit JobThread(Start start);
  ~JobThread() { Stop(); }

  // REQUIRES: the stop has not begun, or the caller is one of the jobs.
  void Add(Job job);
  // Begins the stop, and does not wait.
  void RequestStop();
  // Begins the stop, and waits for all jobs. It may be called again.
  // REQUIRES: the caller is not one of the jobs.
  void Stop();

 private:
  // Returns false at the limit of threads. REQUIRES: the lock is held.
  bool EnsureThread();
  void Run(const std::stop_token& stop);

  std::mutex mutex_;
  std::condition_variable_any added_;
  // All guarded by mutex_.
  std::deque<Job> jobs_;
  bool has_started_ = false;
  bool has_ended_ = false;
  std::jthread thread_;  // last: it uses the rest
};

}  // namespace whale

#endif  // WHALE_COMMON_JOB_THREAD_H_
