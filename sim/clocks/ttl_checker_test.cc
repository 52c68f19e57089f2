#include "sim/clocks/ttl_checker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace whale::sim::clocks::ttl_checker_test {
namespace {

using testing::HasSubstr;

class TtlCheckerTest : public testing::Test {
 protected:
  const std::string& See(int64_t at_s, bool is_found) {
    checker_.OnGet({at_s * kSecond, at_s * kSecond}, is_found, true, &key_);
    return checker_.problem();
  }

  TtlChecker checker_;
  TtlKey key_{"k", 100 * kSecond, {100 * kSecond, 110 * kSecond}};
};

TEST_F(TtlCheckerTest, EarlyEndCountsFromTheRequest) {
  EXPECT_EQ(See(199, false), "");
  EXPECT_THAT(See(198, false), HasSubstr("has ended after 98000 ms"));
}

TEST_F(TtlCheckerTest, LateEndCountsFromTheReplyAndOnlyLaterFaultsExcuseIt) {
  checker_.BeginFault(0, {.late_ns = Shift::kAnyNs});
  checker_.EndFaults(99 * kSecond);
  checker_.BeginFault(150 * kSecond, {.late_ns = 5 * kSecond});
  EXPECT_EQ(See(216, true), "");
  EXPECT_THAT(See(217, true), HasSubstr("is served after 107000 ms"));
}

TEST_F(TtlCheckerTest, NothingExcusesAReturn) {
  checker_.BeginFault(0, {Shift::kAnyNs, Shift::kAnyNs});
  EXPECT_EQ(See(120, false), "");
  EXPECT_THAT(See(121, true), HasSubstr("has returned"));
}

}  // namespace
}  // namespace whale::sim::clocks::ttl_checker_test
