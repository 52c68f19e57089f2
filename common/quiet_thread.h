// Starts a thread that gets none of the program's signals.
//
// A program expects its signals on its own threads, and may block them there
// only later, or wait for them with sigwait. A thread of ours that took a
// SIGTERM would then end the process.
//
// Thread-safety: from any thread.
#ifndef WHALE_COMMON_QUIET_THREAD_H_
#define WHALE_COMMON_QUIET_THREAD_H_

#include <pthread.h>

#include <csignal>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"

namespace whale {

// `run` takes a std::stop_token or nothing. REQUIRES: `thread` has no thread.
// Errors: kResourceExhausted, with the system's reason.
template <typename Run>
absl::Status StartQuietThread(Run run, std::jthread* thread) {
  WHALE_CHECK(!thread->joinable());
  sigset_t blocked;
  sigfillset(&blocked);
  // If a thread causes a fault whose signal it has blocked, the kernel ends the
  // process without running the signal's handler.
  for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) {
    sigdelset(&blocked, fault);
  }
  // The new thread inherits the mask of this one.
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  const absl::Cleanup restore = [&before] {
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  };
  try {
    *thread = std::jthread(std::move(run));
  } catch (const std::system_error& error) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "cannot start a thread: ", error.what(), "; raise `ulimit -u`"));
  }
  return absl::OkStatus();
}

}  // namespace whale

#endif  // WHALE_COMMON_QUIET_THREAD_H_
