#include "control/rpc/backlog.h"

#include "gtest/gtest.h"

namespace whale::control::backlog_test {
namespace {

TEST(BacklogTest, GrowsWhileAProbeWaitsAndHoldsAsLongAgain) {
  Backlog backlog;
  EXPECT_EQ(backlog.DelayNs(100), 0);
  backlog.OnProbeSent(100);
  EXPECT_EQ(backlog.DelayNs(130), 30);
  backlog.OnProbeDone(150);
  backlog.OnProbeSent(160);
  backlog.OnProbeDone(161);
  EXPECT_EQ(backlog.DelayNs(199), 50);
  EXPECT_EQ(backlog.DelayNs(200), 0);
}

TEST(BacklogTest, LongPauseOfTheProcessIsSoonForgotten) {
  Backlog backlog;
  backlog.OnProbeSent(0);
  backlog.OnProbeDone(100 * Backlog::kMaxHoldNs);
  EXPECT_EQ(backlog.DelayNs(101 * Backlog::kMaxHoldNs), 0);
}

}  // namespace
}  // namespace whale::control::backlog_test
