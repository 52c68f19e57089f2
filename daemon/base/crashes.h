// Writes the signal, the release and a backtrace to standard error when the
// process crashes. The signal then has the effect that it had before. After an
// overflow of a stack, that works in the calling thread, and in those that have
// a SignalStack. If several threads crash, only the first one is reported.
//
// Thread-safety: call it before other threads start.
#ifndef WHALE_DAEMON_BASE_CRASHES_H_
#define WHALE_DAEMON_BASE_CRASHES_H_

namespace whale::daemon {

// `flush_log` runs first, and returns false if standard error is blocked. A
// later call replaces only that function.
void ReportCrashes(bool (*flush_log)() = nullptr);

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_BASE_CRASHES_H_
