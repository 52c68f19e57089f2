#include "common/clock.h"

#include <gtest/gtest.h>

#include "absl/time/clock.h"

namespace whale::clock_test {
namespace {

TEST(CoarseBootClock, NeverAheadAndNeverBack) {
  BootClock exact;
  CoarseBootClock coarse;
  int64_t last_ns = coarse.NowNs();
  // Long enough that it was read again.
  const int64_t until_ns = last_ns + 50'000'000;
  while (last_ns < until_ns) {
    const int64_t now_ns = coarse.NowNs();
    ASSERT_GE(now_ns, last_ns);
    ASSERT_LE(now_ns, exact.NowNs());
    last_ns = now_ns;
  }
}

TEST(BootClock, ReadsAllClocksAtOneMoment) {
  BootClock clock;
  const int64_t before_ns = clock.NowNs();
  const int64_t before_ms = absl::ToUnixMillis(absl::Now());
  const ClockReading reading = clock.ReadAll();
  EXPECT_GE(reading.now_ns, before_ns);
  EXPECT_LE(reading.now_ns, clock.NowNs());
  // Abseil estimates the time from the cycle counter.
  EXPECT_GE(reading.unix_ms, before_ms - 100);
  EXPECT_LE(reading.unix_ms, absl::ToUnixMillis(absl::Now()) + 100);
}

}  // namespace
}  // namespace whale::clock_test
