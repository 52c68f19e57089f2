#include "chain/steady_flow.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace whale::chain::steady_flow_test {
namespace {

// All that is posted needs the chain. Positions count in steps.
bool Wakes(MirrorFeed& feed, uint64_t posted, uint64_t acked) {
  const Lsn end(posted * feed.step_bytes());
  return feed.MayBeDue(end) &&
         feed.TakeStep(end, Lsn(acked * feed.step_bytes()), end);
}

TEST(MirrorFeed, WakesOnceForEachStepThatHasArrived) {
  MirrorFeed feed(Lsn(), /*is_eager=*/false);
  EXPECT_FALSE(Wakes(feed, 2, 0));
  EXPECT_TRUE(Wakes(feed, 2, 1));
  EXPECT_FALSE(Wakes(feed, 2, 1));
  EXPECT_TRUE(Wakes(feed, 2, 2));
  EXPECT_FALSE(Wakes(feed, 2, 2));
}

TEST(MirrorFeed, EagerOneWakesAtEachPostAndWhenTheLastHasArrived) {
  MirrorFeed feed(Lsn(), /*is_eager=*/true);
  EXPECT_TRUE(Wakes(feed, 1, 0));
  EXPECT_TRUE(Wakes(feed, 2, 0));
  EXPECT_FALSE(Wakes(feed, 2, 1));
  EXPECT_TRUE(Wakes(feed, 2, 2));
  EXPECT_FALSE(Wakes(feed, 2, 2));
}

}  // namespace
}  // namespace whale::chain::steady_flow_test
