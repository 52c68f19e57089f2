// An epoll set that says which descriptors are readable.
//
// Thread-safety: none.
#ifndef WHALE_BENCH_DEPLOYED_DRIVER_POLLER_H_
#define WHALE_BENCH_DEPLOYED_DRIVER_POLLER_H_

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <span>

#include "absl/status/status.h"
#include "common/epoll_wait.h"
#include "common/file_descriptor.h"

namespace whale::bench::deployed {

class Poller {
 public:
  static constexpr size_t kMaxEvents = 128;

  int descriptor() const { return epoll_.get(); }

  absl::Status Add(int descriptor, uint32_t tag) {
    epoll_event event = {.events = EPOLLIN, .data = {.u32 = tag}};
    return epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event) == 0
               ? absl::OkStatus()
               : absl::ErrnoToStatus(errno, "epoll_ctl");
  }

  // Each event has its tag in `data.u32`, and is valid until the next call.
  std::span<const epoll_event> Wait(int64_t timeout_ns,
                                    size_t max_events = kMaxEvents) {
    const int count =
        EpollWait(epoll_.get(), std::span(events_).first(max_events),
                  std::max<int64_t>(timeout_ns, 0));
    return std::span(events_).first(std::max(count, 0));
  }

 private:
  FileDescriptor epoll_{epoll_create1(0)};
  std::array<epoll_event, kMaxEvents> events_{};
};

}  // namespace whale::bench::deployed

#endif  // WHALE_BENCH_DEPLOYED_DRIVER_POLLER_H_
