#include "common/log_limit.h"

#include <string>

#include "gtest/gtest.h"

namespace whale::log_limit_test {
namespace {

constexpr LogLimit::Clock::time_point kStart;

TEST(LogLimitTest, EachReasonIsAdmittedOncePerPause) {
  LogLimit limit;
  EXPECT_TRUE(limit.Admit("old TLS", kStart));
  EXPECT_FALSE(limit.Admit("old TLS", kStart + LogLimit::kPause / 2));
  EXPECT_TRUE(limit.Admit("full", kStart + LogLimit::kPause / 2));
  EXPECT_TRUE(limit.Admit("old TLS", kStart + LogLimit::kPause));
  EXPECT_FALSE(limit.Admit("full", kStart + LogLimit::kPause));
}

TEST(LogLimitTest, EverNewReasonsAreLimitedToo) {
  LogLimit limit;
  size_t admitted = 0;
  for (int i = 0; i < 1000; ++i) {
    admitted += limit.Admit(std::to_string(i), kStart) ? 1 : 0;
  }
  EXPECT_EQ(admitted, LogLimit::kMaxReasons);
  EXPECT_TRUE(limit.Admit("later", kStart + LogLimit::kPause));
}

}  // namespace
}  // namespace whale::log_limit_test
