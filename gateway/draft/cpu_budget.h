// A limit on the CPU time that the calling thread spends on one job.
//
// Time in which the thread is preempted does not count, so a busy machine fails
// no job. Reading the CPU clock is a system call, which short jobs avoid: the
// budget begins to count half a millisecond after its start.
//
// Thread-safety: use it on the thread that has created it.
#ifndef WHALE_GATEWAY_DRAFT_CPU_BUDGET_H_
#define WHALE_GATEWAY_DRAFT_CPU_BUDGET_H_

#include <time.h>

#include <algorithm>
#include <cstdint>

#include "absl/time/time.h"

namespace whale::gateway {

class CpuBudget {
 public:
  explicit CpuBudget(absl::Duration limit)
      : limit_ns_(absl::ToInt64Nanoseconds(std::min(limit, absl::Hours(24)))),
        started_ns_(NowNs(CLOCK_MONOTONIC)),
        check_at_ns_(started_ns_ + std::min(limit_ns_, kFreeNs)) {}

  bool IsSpent() {
    const int64_t now_ns = NowNs(CLOCK_MONOTONIC);
    if (now_ns < check_at_ns_) return false;
    const int64_t cpu_ns = NowNs(CLOCK_THREAD_CPUTIME_ID);
    if (end_cpu_ns_ == 0) end_cpu_ns_ = cpu_ns + limit_ns_;
    check_at_ns_ = now_ns + (end_cpu_ns_ - cpu_ns);
    return cpu_ns >= end_cpu_ns_;
  }

  absl::Duration Spent() const {
    const int64_t free_ns =
        std::min(NowNs(CLOCK_MONOTONIC) - started_ns_, kFreeNs);
    if (end_cpu_ns_ == 0) return absl::Nanoseconds(free_ns);
    return absl::Nanoseconds(free_ns + NowNs(CLOCK_THREAD_CPUTIME_ID) -
                             (end_cpu_ns_ - limit_ns_));
  }

 private:
  static constexpr int64_t kFreeNs = 500'000;

  static int64_t NowNs(clockid_t clock) {
    timespec time{};
    clock_gettime(clock, &time);
    return time.tv_sec * int64_t{1'000'000'000} + time.tv_nsec;
  }

  int64_t limit_ns_;
  int64_t started_ns_;
  int64_t check_at_ns_;     // the budget cannot be spent before this
  int64_t end_cpu_ns_ = 0;  // 0: the CPU clock has not been read yet
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_DRAFT_CPU_BUDGET_H_
