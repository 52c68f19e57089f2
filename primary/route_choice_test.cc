#include "primary/route_choice.h"

#include <gtest/gtest.h>

#include "primary/relayed_range.h"

namespace whale::primary::route_choice_test {
namespace {

// Bytes of each 10 ms.
struct Rates {
  uint64_t direct = 0;
  uint64_t relayed = 0;
  uint64_t backup = 0;
  uint64_t record_bytes = 1000;
  bool queues = true;
};

class RouteChoiceTest : public testing::Test {
 protected:
  // Returns the part of the time in which records were relayed.
  double RunSeconds(int seconds, const Rates& rates) {
    int relaying = 0;
    for (int i = 0; i < 100 * seconds; ++i) {
      const uint64_t bytes = choice_.relays() ? rates.relayed : rates.direct;
      relaying += choice_.relays() ? 1 : 0;
      totals_.committed_bytes += bytes;
      totals_.spared_bytes += bytes;
      totals_.writes += bytes / rates.record_bytes;
      totals_.commits += bytes > 0 ? 5 : 0;
      totals_.backup_bytes += rates.backup;
      totals_.looks += bytes > 0 ? 1 : 0;
      totals_.queued_looks += bytes > 0 && rates.queues ? 1 : 0;
      choice_.Turn(totals_, now_ns_ += 10'000'000);
    }
    return relaying / (100.0 * seconds);
  }

  RouteChoice choice_;
  LinkTotals totals_;
  int64_t now_ns_ = 0;
};

TEST_F(RouteChoiceTest, RelaysWhileThatIsFaster) {
  EXPECT_GT(RunSeconds(60, {.direct = 100'000, .relayed = 180'000}), 0.98);
  RunSeconds(1, {});
  EXPECT_FALSE(choice_.relays());
}

TEST_F(RouteChoiceTest, AttemptsThatGainNothingBecomeRare) {
  const Rates equal{.direct = 100'000, .relayed = 100'000};
  EXPECT_GT(RunSeconds(30, equal), 0);
  EXPECT_LT(RunSeconds(300, equal), 0.005);
}

TEST_F(RouteChoiceTest, NoAttemptWithoutAFullLinkOfItsOwn) {
  EXPECT_EQ(RunSeconds(5, {.direct = 100'000, .queues = false}), 0);
  EXPECT_EQ(RunSeconds(5, {.direct = 100'000, .backup = 200'000}), 0);
  EXPECT_EQ(RunSeconds(5, {.direct = 1'000'000, .record_bytes = 160}), 0);
}

// The primary would deliver what the chain is still sending.
TEST(RelayedRange, EndsOnlyOnceItHasCommitted) {
  RelayedRange range;
  range.Open(Lsn(64));
  EXPECT_FALSE(range.EndIfCommitted(Lsn(128)));
  range.Close(Lsn(256));
  EXPECT_FALSE(range.EndIfCommitted(Lsn(128)));
  EXPECT_TRUE(range.EndIfCommitted(Lsn(256)));
  EXPECT_FALSE(range.exists());
}

}  // namespace
}  // namespace whale::primary::route_choice_test
