// Waits on an epoll descriptor, with a time-out in nanoseconds.
//
// Thread-safety: safe from any thread.
#ifndef WHALE_COMMON_EPOLL_WAIT_H_
#define WHALE_COMMON_EPOLL_WAIT_H_

#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <span>

namespace whale {

// Returns the number of events, or -1 as epoll_wait(2) does. Before Linux 5.11
// and under valgrind, the time-out is rounded down to milliseconds.
// REQUIRES: `timeout_ns` is not negative.
inline int EpollWait(int epoll, std::span<epoll_event> events,
                     int64_t timeout_ns) {
  const int most = static_cast<int>(events.size());
  if (timeout_ns > 0) {  // epoll_wait is faster for a mere look
    const timespec timeout{.tv_sec = timeout_ns / 1'000'000'000,
                           .tv_nsec = timeout_ns % 1'000'000'000};
    // glibc has no wrapper before 2.35, and older headers lack the number.
    constexpr int kEpollPwait2 = 441;
    const int count =
        static_cast<int>(syscall(kEpollPwait2, epoll, events.data(), most,
                                 &timeout, nullptr, size_t{0}));
    if (count >= 0 || errno != ENOSYS) return count;
  }
  return epoll_wait(epoll, events.data(), most,
                    static_cast<int>(timeout_ns / 1'000'000));
}

}  // namespace whale

#endif  // WHALE_COMMON_EPOLL_WAIT_H_
