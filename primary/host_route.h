// Decides whether the primaries of a host send records by value to every
// backup, although the policy would leave them to the chain (protocol, section
// 5, "Routes").
//
// That saves metadata, claims and turns of the backups, at the cost of the
// host's link. Where the chain would not spare that link, they always do.
// Elsewhere a wrong guess can cost most of the rate. So there the chain is the
// rule, and the other route lasts only while it is faster under the same load.
//
// Thread-safety: the workers of a host share one, also across processes. It has
// no lock, so a worker may die at any instruction: that spoils one period.
// Zeros are its first state. No promise depends on its content.
#ifndef WHALE_PRIMARY_HOST_ROUTE_H_
#define WHALE_PRIMARY_HOST_ROUTE_H_

#include <atomic>
#include <cstdint>

#include "primary/route_choice.h"

namespace whale::primary {

class HostRoute {
 public:
  static constexpr uint64_t kMaxByValueBytes = 4096;
  // A busy worker reports at each multiple of it.
  static constexpr int64_t kReportNs = 100'000;

  bool sends_by_value() const { return !uses_chain_; }
  // Adds what a worker has counted between `before` and `totals`.
  void Report(const LinkTotals& before, const LinkTotals& totals,
              int64_t now_ns);

 private:
  void Judge(int64_t length_ns, int64_t now_ns);
  void JudgeTrial(double rate, int64_t length_ns, int64_t now_ns);

  std::atomic<bool> uses_chain_ = false;
  // Of the period. Reports do not disturb the readers of the line above.
  alignas(64) std::atomic<int64_t> begin_ns_ = 0;
  std::atomic<uint64_t> commits_ = 0;
  std::atomic<uint64_t> spared_bytes_ = 0;
  std::atomic<uint64_t> backup_bytes_ = 0;

  std::atomic<double> chain_rate_ = 0;  // in its last period; 0: unknown
  std::atomic<int> wins_ = 0;           // periods of this trial
  std::atomic<int64_t> pause_ns_ = 0;
  std::atomic<int64_t> paused_until_ns_ = 0;
};
static_assert(std::atomic<int64_t>::is_always_lock_free &&
              std::atomic<double>::is_always_lock_free);

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_HOST_ROUTE_H_
