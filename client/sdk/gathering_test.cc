#include "client/sdk/gathering.h"

#include <gtest/gtest.h>

namespace whale::client::gathering_test {
namespace {

TEST(GatheringTest, WaitsForTheRestOfABatch) {
  const Gathering gathering;
  EXPECT_FALSE(gathering.IsComplete(11, 21));
  EXPECT_FALSE(gathering.IsComplete(22, 10));
  EXPECT_TRUE(gathering.IsComplete(32, 0));
}

TEST(GatheringTest, FewCallsAndFullBatchesDoNotWait) {
  const Gathering gathering;
  EXPECT_TRUE(gathering.IsComplete(1, 2));
  EXPECT_TRUE(gathering.IsComplete(300, 700));
}

TEST(GatheringTest, StalledCallsCostOneWait) {
  Gathering gathering;
  EXPECT_FALSE(gathering.IsComplete(1, 20));
  gathering.OnReturn(1, 20);
  EXPECT_TRUE(gathering.IsComplete(1, 20));
  EXPECT_FALSE(gathering.IsComplete(1, 30));

  gathering.OnReturn(21, 0);
  EXPECT_FALSE(gathering.IsComplete(1, 20));
}

TEST(GatheringTest, CallsBehindAFullBatchAreNotStalled) {
  Gathering gathering;
  gathering.OnReturn(300, 700);
  EXPECT_FALSE(gathering.IsComplete(1, 20));
}

}  // namespace
}  // namespace whale::client::gathering_test
