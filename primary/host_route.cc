#include "primary/host_route.h"

#include <algorithm>
#include <cmath>

namespace whale::primary {
namespace {

// Each busy backup has a turn in this time, and counts its bytes.
constexpr int64_t kHostPeriodNs = 1'000'000;
constexpr uint64_t kMinHostCommits = 32;
// A trial begins after two periods whose rates differ by less.
constexpr double kSteadyPart = 0.1;
// More than the route can gain means that the load has changed.
constexpr double kMinValueGain = 1.02;
constexpr double kMaxValueGain = 2;
constexpr double kHopelessPart = 0.75;
// Then the chain is measured again.
constexpr int kMaxWins = 128;
// Requests that arrive at a fixed rate queue during a trial that fails, and for
// several times as long after it. They must be too few to reach the p99.
constexpr int64_t kPausePerFailure = 1000;
constexpr int64_t kMaxTrialPauseNs = 64'000'000'000;
constexpr int64_t kMaxDoubledPauseNs = 4'000'000'000;
// A trial that has won before pauses for a multiple of the time that it lost.
constexpr double kPausePerLoss = 200;

}  // namespace

void HostRoute::Report(const LinkTotals& before, const LinkTotals& totals,
                       int64_t now_ns) {
  backup_bytes_ += totals.backup_bytes - before.backup_bytes;
  spared_bytes_ += totals.spared_bytes - before.spared_bytes;
  commits_ += totals.commits - before.commits;
  int64_t begin_ns = begin_ns_;
  const int64_t length_ns = now_ns - begin_ns;
  // A trial that saturates the link shows that at once.
  const bool fails =
      !uses_chain_ && wins_ == 0 && length_ns >= 2 * kReportNs &&
      static_cast<double>(spared_bytes_) <
          kHopelessPart * chain_rate_ * static_cast<double>(length_ns);
  const bool is_over =
      commits_ >= kMinHostCommits && length_ns >= kHostPeriodNs;
  if ((fails || is_over) &&
      begin_ns_.compare_exchange_strong(begin_ns, now_ns)) {
    if (begin_ns == 0) spared_bytes_ = 0;  // no backup has counted yet
    Judge(length_ns, now_ns);
  }
}

void HostRoute::Judge(int64_t length_ns, int64_t now_ns) {
  commits_ = 0;
  const uint64_t spared_bytes = spared_bytes_.exchange(0);
  const double rate =
      static_cast<double>(spared_bytes) / static_cast<double>(length_ns);
  if (!ChainSparesLink(spared_bytes, backup_bytes_.exchange(0))) {
    uses_chain_ = false;
    chain_rate_ = 0;
  } else if (uses_chain_) {
    const bool is_steady =
        std::abs(chain_rate_.exchange(rate) - rate) < kSteadyPart * rate;
    // With so few writes, no pause would be long enough.
    const bool is_slow = length_ns > kMaxTrialPauseNs / kPausePerFailure;
    wins_ = 0;
    uses_chain_ = !is_steady || is_slow || now_ns < paused_until_ns_;
  } else {
    JudgeTrial(rate, length_ns, now_ns);
  }
}

void HostRoute::JudgeTrial(double rate, int64_t length_ns, int64_t now_ns) {
  // Without a rate of the chain, this was no trial: the load has become uneven.
  const double chain_rate = chain_rate_;
  if (rate >= kMinValueGain * chain_rate) {
    uses_chain_ = rate > kMaxValueGain * chain_rate || ++wins_ >= kMaxWins;
    return;
  }
  uses_chain_ = true;
  length_ns = std::min(length_ns, kMaxTrialPauseNs / kPausePerFailure);
  const double lost_ns =
      (kMinValueGain - rate / chain_rate) * static_cast<double>(length_ns);
  pause_ns_ = wins_ > 0 ? static_cast<int64_t>(kPausePerLoss * lost_ns)
                        : std::max(std::min(2 * pause_ns_, kMaxDoubledPauseNs),
                                   kPausePerFailure * length_ns);
  paused_until_ns_ = now_ns + pause_ns_;
}

}  // namespace whale::primary
