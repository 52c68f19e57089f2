#include "common/slew_meter.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "common/clock.h"

namespace whale {
namespace {

constexpr int64_t kMinSlewIntervalNs = 1'000'000'000;
constexpr int64_t kMaxReadingNs = 500'000;

int64_t RawClockNs() {
  timespec time{};
  clock_gettime(CLOCK_MONOTONIC_RAW, &time);
  return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

}  // namespace

void SlewMeter::Sample() {
  const int64_t raw_ns = RawClockNs();
  const int64_t boot_ns = BootClock().NowNs();
  // On a busy machine, the thread may lose its CPU between the two.
  if (RawClockNs() - raw_ns <= kMaxReadingNs) OnReading(boot_ns, raw_ns);
}

void SlewMeter::OnReading(int64_t boot_ns, int64_t raw_ns) {
  const int64_t interval_ns = raw_ns - raw_ns_;
  if (interval_ns < kMinSlewIntervalNs) return;
  const int64_t gain_ns =
      boot_ns - std::exchange(boot_ns_, boot_ns) - interval_ns;
  if (std::exchange(raw_ns_, raw_ns) == 0) return;
  const auto ppm = static_cast<int32_t>(std::min(gain_ns, interval_ns) /
                                        (interval_ns / 1'000'000));
  // Only what two intervals agree on counts: the raw clock stops in a suspend.
  const int32_t before = std::exchange(last_interval_ppm_, ppm);
  ppm_ = std::clamp(0, std::min(before, ppm), std::max(before, ppm));
}

}  // namespace whale
