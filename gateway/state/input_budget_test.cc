#include "gateway/state/input_budget.h"

#include <gtest/gtest.h>

#include <array>

#include "common/units.h"

namespace whale::gateway::input_budget_test {
namespace {

class InputBudgetTest : public testing::Test {
 protected:
  bool Take(size_t share, size_t bytes) {
    if (!budget_.Ask(shares_[share], bytes, /*all_bytes=*/0)) return false;
    budget_.Count(shares_[share], bytes);
    return true;
  }

  InputBudget budget_{16 * kMiB};
  std::array<InputBudget::Share, 5> shares_;
};

TEST_F(InputBudgetTest, RequestsFillHalfOfTheLimitAndOneMayExceedIt) {
  ASSERT_TRUE(Take(0, 4 * kMiB));
  ASSERT_TRUE(Take(1, 4 * kMiB));
  EXPECT_FALSE(Take(2, kMiB));
  EXPECT_FALSE(Take(3, kMiB));
  EXPECT_EQ(budget_.Grant(0), &shares_[2]);
  EXPECT_EQ(budget_.exceeding(), &shares_[2]);
  budget_.Count(shares_[2], kMiB);
  EXPECT_EQ(budget_.Grant(0), nullptr);
  budget_.Remove(shares_[2]);
  EXPECT_EQ(budget_.Grant(0), &shares_[3]);
}

TEST_F(InputBudgetTest, ShorterRequestsDoNotPassALongOne) {
  ASSERT_TRUE(Take(0, 6 * kMiB));
  EXPECT_FALSE(Take(1, 4 * kMiB));
  EXPECT_FALSE(Take(2, kMiB));
  budget_.Count(shares_[0], InputBudget::kFreeBytes);
  EXPECT_EQ(budget_.Grant(0), &shares_[1]);
  EXPECT_EQ(budget_.Grant(0), &shares_[2]);
  EXPECT_EQ(budget_.exceeding(), nullptr);
}

TEST_F(InputBudgetTest, RepliesLeaveLessForRequests) {
  EXPECT_TRUE(budget_.Ask(shares_[0], kMiB, 11 * kMiB));
  EXPECT_FALSE(budget_.Ask(shares_[0], 2 * kMiB, 11 * kMiB));
  budget_.Remove(shares_[0]);
  EXPECT_FALSE(budget_.has_waiters());
}

}  // namespace
}  // namespace whale::gateway::input_budget_test
