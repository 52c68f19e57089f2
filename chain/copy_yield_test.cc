#include "chain/copy_yield.h"

#include <gtest/gtest.h>

namespace whale::chain::copy_yield_test {
namespace {

constexpr int64_t kMs = 1'000'000;
constexpr int64_t kStart = 10'000 * kMs;

// Returns when the READ after one of 100 kB may be posted, in ms after it.
double NextReadMs(uint64_t sent_per_second, int64_t took_ns) {
  CopyYield yield;
  yield.OnTold(sent_per_second, kStart);
  yield.OnRead(100'000, kStart, kStart + took_ns);
  return static_cast<double>(yield.next_ns() - kStart) / kMs;
}

TEST(CopyYieldTest, TakesAFifthOfAFullLink) {
  EXPECT_NEAR(NextReadMs(8'000'000, 20 * kMs), 50, 0.1);
}

TEST(CopyYieldTest, KeepsItsSpeedIfTheQueueIsNotForTheLink) {
  EXPECT_NEAR(NextReadMs(8'000'000, kMs / 10), 0.1, 0.01);
  EXPECT_NEAR(NextReadMs(1, 20 * kMs), 20, 0.1);
}

TEST(CopyYieldTest, ForgetsARateThatIsNotRepeated) {
  CopyYield yield;
  yield.OnTold(8'000'000, kStart);
  yield.OnRead(100'000, kStart + 1000 * kMs, kStart + 1020 * kMs);
  EXPECT_EQ(yield.next_ns(), 0);
}

TEST(SentRateTest, LeavesOutTheTimeBeforeTheCopy) {
  SentRate rate;
  EXPECT_EQ(rate.Measure(1'000'000, kStart), 0U);
  EXPECT_EQ(rate.Measure(1'500'000, kStart + 500 * kMs), 1'000'000U);
  EXPECT_EQ(rate.Measure(1'500'000, kStart + 501 * kMs), 1'000'000U);
}

}  // namespace
}  // namespace whale::chain::copy_yield_test
