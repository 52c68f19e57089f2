// The one thread of a shared client, which drives it while it has locks.
//
// Otherwise only waiting callers drive, and nobody would renew a lock while its
// holder works. The thread starts with the first job, and gets no signals.
//
// Thread-safety: all functions from any thread, except where they say
// otherwise.
#ifndef WHALE_CLIENT_SHARED_KEEPER_H_
#define WHALE_CLIENT_SHARED_KEEPER_H_

#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <thread>

#include "absl/status/status.h"
#include "client/shared/combiner.h"

namespace whale::client {

class Keeper {
 public:
  // The combiner outlives it. Call Stop before it is destroyed.
  explicit Keeper(Combiner* combiner) : combiner_(combiner) {}

  // These two are only for tasks and the engine. Errors: kResourceExhausted (no
  // thread), and then the job has not begun.
  absl::Status BeginJob();
  void EndJob();

  // Waits for the thread. REQUIRES: the combiner is closed.
  void Stop();

 private:
  void Run();

  Combiner* const combiner_;
  Combiner::Seat seat_;
  std::once_flag joined_;
  std::jthread thread_;

  std::mutex mutex_;  // guards the rest
  std::condition_variable changed_;
  size_t jobs_ = 0;
  bool is_stopped_ = false;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_KEEPER_H_
