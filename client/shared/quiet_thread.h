// Starts a thread of the library that gets none of the program's signals.
//
// Thread-safety: from any thread.
#ifndef WHALE_CLIENT_SHARED_QUIET_THREAD_H_
#define WHALE_CLIENT_SHARED_QUIET_THREAD_H_

#include <pthread.h>

#include <csignal>
#include <system_error>
#include <thread>
#include <utility>

#include "absl/status/status.h"

namespace whale::client {

// Errors: kResourceExhausted, with the system's reason.
template <typename Run>
absl::Status StartQuietThread(Run run, std::thread* thread) {
  // The thread inherits the mask.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  absl::Status status;
  try {
    *thread = std::thread(std::move(run));
  } catch (const std::system_error& error) {
    status = absl::ResourceExhaustedError(error.what());
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return status;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_SHARED_QUIET_THREAD_H_
