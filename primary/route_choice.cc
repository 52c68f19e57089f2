#include "primary/route_choice.h"

#include <algorithm>
#include <utility>

namespace whale::primary {
namespace {

// Rates are compared over periods that have some commits, unless nothing
// queues.
constexpr int64_t kMinPeriodNs = 50'000'000;
constexpr int64_t kIdleNs = 200'000'000;
constexpr int64_t kMaxPeriodNs = 1'000'000'000;
constexpr uint64_t kMinCommits = 6;
// Smaller records are limited by the CPU first, unless so few are committed.
constexpr uint64_t kMinRecordBytes = 256;
constexpr double kSlowBytesPerNs = 0.025;
constexpr double kMinGain = 1.15;
// So many periods decide, in both directions.
constexpr int kPeriods = 3;
// The direct route is measured again after this time.
constexpr int64_t kMaxRelayNs = 10'000'000'000;
constexpr int64_t kFirstPauseNs = 250'000'000;
constexpr int64_t kMaxPauseNs = 64'000'000'000;

LinkTotals Since(const LinkTotals& begin, const LinkTotals& end) {
  return {.committed_bytes = end.committed_bytes - begin.committed_bytes,
          .commits = end.commits - begin.commits,
          .large_bytes = end.large_bytes - begin.large_bytes,
          .spared_bytes = end.spared_bytes - begin.spared_bytes,
          .backup_bytes = end.backup_bytes - begin.backup_bytes,
          .writes = end.writes - begin.writes,
          .looks = end.looks - begin.looks,
          .queued_looks = end.queued_looks - begin.queued_looks};
}

bool MayGain(const LinkTotals& period, double rate) {
  return period.queued_looks >= 2 &&
         3 * period.queued_looks >= 2 * period.looks &&
         (period.committed_bytes >= kMinRecordBytes * period.writes ||
          rate < kSlowBytesPerNs) &&
         4 * period.large_bytes < 3 * period.committed_bytes &&
         ChainSparesLink(period.spared_bytes, period.backup_bytes);
}

}  // namespace

void RouteChoice::Turn(const LinkTotals& totals, int64_t now_ns) {
  if (std::exchange(queued_looks_, totals.queued_looks) < totals.queued_looks) {
    queued_at_ns_ = now_ns;
  }
  if (std::exchange(ranges_, totals.ranges) != totals.ranges && !relays_ &&
      may_join_) {
    Join(totals, now_ns);
  }
  const int64_t length_ns = now_ns - begin_ns_;
  if (length_ns < kMinPeriodNs) return;
  const LinkTotals period = Since(at_begin_, totals);
  const bool is_idle = now_ns - queued_at_ns_ >= kIdleNs;
  if (period.commits < kMinCommits && length_ns < kMaxPeriodNs && !is_idle) {
    return;
  }
  at_begin_ = totals;
  begin_ns_ = now_ns;
  const double rate = static_cast<double>(period.committed_bytes) /
                      static_cast<double>(length_ns);
  if (relays_) {
    JudgeRelayed(rate, now_ns);
  } else {
    JudgeDirect(period, rate, now_ns);
  }
}

// The load may have begun within the first period, so the second one counts.
void RouteChoice::JudgeDirect(const LinkTotals& period, double rate,
                              int64_t now_ns) {
  const bool is_queued = MayGain(period, rate);
  relays_ = is_queued && was_queued_ && now_ns >= paused_until_ns_;
  was_queued_ = is_queued && !relays_;
  may_join_ = period.looks > 0 && period.backup_bytes < period.spared_bytes;
  direct_rate_ = rate;
  wins_ = losses_in_a_row_ = 0;
  relays_until_ns_ = now_ns + kMaxRelayNs;
}

void RouteChoice::Join(const LinkTotals& totals, int64_t now_ns) {
  relays_ = true;
  was_queued_ = false;
  wins_ = losses_in_a_row_ = 0;
  relays_until_ns_ = now_ns + kMaxRelayNs;
  at_begin_ = totals;
  begin_ns_ = now_ns;
}

void RouteChoice::JudgeRelayed(double rate, int64_t now_ns) {
  if (rate >= kMinGain * direct_rate_) {
    ++wins_;
    losses_in_a_row_ = 0;
  } else {
    ++losses_in_a_row_;
  }
  if (losses_in_a_row_ < kPeriods && now_ns < relays_until_ns_) return;
  relays_ = false;
  pause_ns_ = wins_ >= kPeriods
                  ? 0
                  : std::clamp(4 * pause_ns_, kFirstPauseNs, kMaxPauseNs);
  paused_until_ns_ = now_ns + pause_ns_;
}

}  // namespace whale::primary
