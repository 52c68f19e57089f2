#include "replica/shard_clock.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "common/prng.h"

namespace whale::replica::shard_clock_test {
namespace {

constexpr uint64_t kStartMs = 1'000'000'000;

class ShardClockTest : public testing::Test {
 protected:
  void Pass(uint64_t ms) {
    now_.heard_ms = now_.earliest_ms + ms;
    PassUnheard(ms);
  }
  // All clocks of this machine go on, and no news of the others comes.
  void PassUnheard(uint64_t ms) {
    now_.machine_ns += static_cast<int64_t>(ms) * 1'000'000;
    now_.server_ms += ms;
    now_.earliest_ms += ms;
    now_.latest_ms += ms;
    clock_.Turn(now_);
  }
  void LeadWithTtls() {
    time_.LearnCommitted(kStartMs, /*lag_ms=*/0);
    clock_.Lead(now_);
  }

  ShardTime time_;
  ShardClock clock_{&time_};
  Moment now_{1, kStartMs, kStartMs, kStartMs};
};

TEST_F(ShardClockTest, RateStaysWithinHalfAPercentWhateverTheServersClockDoes) {
  clock_.Lead(now_);
  Prng random(1);
  for (int i = 0; i < 1000; ++i) {
    const uint64_t before_ms = clock_.NowMs(now_);
    now_.server_ms = before_ms - 500 + random.Below(1000);
    const uint64_t steps = random.Below(200);
    Pass(200 * steps);
    ASSERT_LE(clock_.NowMs(now_), before_ms + 201 * steps);
    ASSERT_GE(clock_.NowMs(now_), before_ms + 199 * steps);
  }
  Pass(240'000);
  EXPECT_EQ(clock_.NowMs(now_), now_.server_ms);
}

TEST_F(ShardClockTest, WithoutACountTheOutageCountsAndTheLagStays) {
  time_.LearnCommitted(kStartMs - 5000, /*lag_ms=*/5000);
  Pass(10'000);
  clock_.Lead(now_);
  EXPECT_EQ(clock_.NowMs(now_), kStartMs + 5000);
  EXPECT_EQ(ShardClock::LagMs(kStartMs + 5000, now_), 5000U);
}

TEST_F(ShardClockTest, OutageRunsFromTheLatestClockToTheEarliest) {
  now_.earliest_ms -= 1000;
  now_.latest_ms += 2000;
  time_.LearnCommitted(kStartMs, ShardClock::LagMs(kStartMs, now_));
  Pass(10'000);
  clock_.Lead(now_);
  EXPECT_EQ(clock_.NowMs(now_), kStartMs + 7000);
}

TEST_F(ShardClockTest, OutageCountsIfTheTimeIsToldAfterTheEpochHasBegun) {
  time_.LearnCommitted(kStartMs - 43'200'000, /*lag_ms=*/0);
  clock_.Lead({now_.machine_ns, /*server_ms=*/0});
  EXPECT_FALSE(clock_.runs());
  Pass(20'000);
  EXPECT_EQ(clock_.NowMs(now_), now_.server_ms);
}

TEST_F(ShardClockTest, BackupTrustsItsServerOnlyNearItsCount) {
  time_.Learn(Lsn(64), kStartMs);
  Pass(300);
  clock_.SetByLog(now_);
  EXPECT_EQ(clock_.NowMs(now_), kStartMs + 300);
  EXPECT_EQ(clock_.MinMs(now_), kStartMs);
  Pass(11'000);
  clock_.SetByLog(now_);
  EXPECT_EQ(clock_.NowMs(now_), kStartMs);
}

TEST_F(ShardClockTest, LeapCountsOnceTheOtherClocksConfirmIt) {
  LeadWithTtls();
  PassUnheard(60'000);
  EXPECT_TRUE(clock_.IsInDoubt(now_));
  EXPECT_EQ(clock_.MinMs(now_), kStartMs);
  Pass(10);
  EXPECT_FALSE(clock_.IsInDoubt(now_));
  EXPECT_EQ(clock_.MinMs(now_), kStartMs + 60'010);
}

TEST_F(ShardClockTest, UnconfirmedLeapCountsAsFarAsAllClocksAgree) {
  for (const uint64_t agreed_ms : {0, 20'000}) {
    LeadWithTtls();
    const uint64_t before_ms = clock_.MinMs(now_);
    now_.heard_ms = now_.latest_ms + agreed_ms;
    PassUnheard(60'000);
    for (int i = 0; i < 3; ++i) PassUnheard(333);
    EXPECT_TRUE(clock_.IsInDoubt(now_));
    PassUnheard(1);
    EXPECT_FALSE(clock_.IsInDoubt(now_));
    EXPECT_EQ(clock_.NowMs(now_),
              before_ms + std::max<uint64_t>(agreed_ms, 1000));
  }
}

TEST_F(ShardClockTest, SecondStallDoesNotUseUpTheWaitForTheOtherClocks) {
  LeadWithTtls();
  PassUnheard(60'000);
  PassUnheard(5000);
  EXPECT_TRUE(clock_.IsInDoubt(now_));
  Pass(10);
  EXPECT_EQ(clock_.MinMs(now_), kStartMs + 65'010);
}

TEST_F(ShardClockTest, DoubtEndsAlsoIfEveryTurnStalls) {
  LeadWithTtls();
  for (int i = 0; i < 4; ++i) PassUnheard(5000);
  EXPECT_FALSE(clock_.IsInDoubt(now_));
}

TEST_F(ShardClockTest, RecordEndsTheDoubtOfABackup) {
  time_.Learn(Lsn(64), kStartMs);
  clock_.SetByLog(now_);
  PassUnheard(60'000);
  clock_.SetByLog(now_);
  Pass(10);
  EXPECT_EQ(clock_.MinMs(now_), kStartMs + 10);
}

}  // namespace
}  // namespace whale::replica::shard_clock_test
