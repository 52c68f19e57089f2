// Writes the calling thread's stack with the names of its functions, from the
// handler of a signal.
//
// Each frame is one line: the function, the file and the offset in that file.
// The names come from the symbol tables of the files. A line has no name if its
// file is stripped, or if the process has no free descriptor to read the file.
#ifndef WHALE_DAEMON_BASE_BACKTRACE_H_
#define WHALE_DAEMON_BASE_BACKTRACE_H_

namespace whale::daemon {

// Does what is not safe in a handler. Afterwards, the program's functions keep
// their names even if an upgrade replaces its file. REQUIRES: it is the first
// call, and no other thread writes a backtrace.
void PrepareBacktraces();

// Does not use the heap, and fits on a SignalStack. REQUIRES: PrepareBacktraces
// has returned.
void WriteBacktrace(int fd);

}  // namespace whale::daemon

#endif  // WHALE_DAEMON_BASE_BACKTRACE_H_
