// Lets a signal end a command even if that is process 1 of a container.
//
// Linux drops a signal to process 1 unless that process handles or awaits it.
//
// Thread-safety: any thread, and signal handlers.
#ifndef WHALE_TOOLS_BASE_DEFAULT_SIGNALS_H_
#define WHALE_TOOLS_BASE_DEFAULT_SIGNALS_H_

#include <signal.h>
#include <unistd.h>

namespace whale::tools {

// From now on, `signal` ends the process, unless it is ignored or blocked.
// Process 1 exits with the code that a shell shows for a killed program.
inline void EndOnSignal(int signal) {
  struct sigaction before = {};
  sigaction(signal, nullptr, &before);
  if (before.sa_handler == SIG_IGN) return;
  struct sigaction action = {};
  action.sa_handler = SIG_DFL;
  if (getpid() == 1) action.sa_handler = [](int got) { _exit(128 + got); };
  sigaction(signal, &action, nullptr);
}

}  // namespace whale::tools

#endif  // WHALE_TOOLS_BASE_DEFAULT_SIGNALS_H_
