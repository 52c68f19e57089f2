#include "common/spin_budget.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>

#include "common/adaptive_spin.h"

namespace whale::spin_budget_test {
namespace {

class SpinBudgetTest : public testing::Test {
 protected:
  // For half a second, work comes after each of the gaps in turn.
  void Run(std::initializer_list<int64_t> gaps_us, int64_t look_us = 1) {
    looks_ = sleeps_ = 0;
    for (const int64_t end_us = now_us_ + 500'000; now_us_ < end_us;) {
      for (const int64_t gap_us : gaps_us) Idle(now_us_ + gap_us, look_us);
    }
  }
  void Idle(int64_t until_us, int64_t look_us) {
    for (; now_us_ < until_us; now_us_ += look_us, ++looks_) {
      if (budget_.MayLook(now_us_ * 1000)) continue;
      budget_.OnSleep();
      ++sleeps_;
      break;
    }
    now_us_ = until_us;
    budget_.OnWork();
  }

  SpinBudget budget_{SpinBudget::kSocketWakeNs};
  int64_t now_us_ = 0;
  int looks_ = 0;
  int sleeps_ = 0;
};

TEST_F(SpinBudgetTest, ShortGapsInsideRareRequestsBringNoSpinning) {
  Run({30, 10, 3000});
  EXPECT_EQ(looks_, 0);
}

TEST_F(SpinBudgetTest, TrialsThatFailTakeAboutOnePercent) {
  Run({30, 300});
  EXPECT_GT(looks_, 0);
  EXPECT_LT(looks_, 5000);
}

TEST_F(SpinBudgetTest, FollowsTheLoadUpAndDown) {
  Run({20, 20, 60});
  Run({20, 20, 60});
  EXPECT_EQ(sleeps_, 0);
  Run({1000});
  EXPECT_LT(looks_, 5000);
  Run({1000});
  EXPECT_EQ(looks_, 0);
}

TEST_F(SpinBudgetTest, TimeOfOtherThreadsIsFree) {
  Run({200}, /*look_us=*/50);
  Run({200}, /*look_us=*/50);
  EXPECT_EQ(sleeps_, 0);
}

TEST_F(SpinBudgetTest, LimitsOnlyASpinThatAsksForIt) {
  BootClock clock;
  AdaptiveSpin spin(&clock, AdaptiveSpin::kMostNs);
  EXPECT_TRUE(spin.KeepLooking(1));
  spin.SpinOnlyWhileItPays();
  EXPECT_FALSE(spin.KeepLooking(2));
}

}  // namespace
}  // namespace whale::spin_budget_test
