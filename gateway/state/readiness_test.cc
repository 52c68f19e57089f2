#include "gateway/state/readiness.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace whale::gateway::readiness_test {
namespace {

using Change = Readiness::Change;
using Round = Readiness::Round;

constexpr int64_t kSecondNs = 1'000'000'000;

class ReadinessTest : public ::testing::Test {
 protected:
  // A second passes, and a thread with a token has its turn.
  Change Tick() {
    now_ns_ += kSecondNs;
    round_ = readiness_.BeginRound(now_ns_);
    return readiness_.Judge(now_ns_);
  }
  void LoseServers() {
    readiness_.ProbeAlways();
    for (int i = 0; i < Readiness::kMaxSilentRounds; ++i) {
      ASSERT_EQ(Tick(), Change::kNone);
    }
    ASSERT_EQ(Tick(), Change::kLost);
  }

  Readiness readiness_;
  int64_t now_ns_ = 0;
  Round round_ = Round::kNone;
};

TEST_F(ReadinessTest, IsLostAfterTenSilentRoundsAndRegainedByOneAnswer) {
  LoseServers();
  EXPECT_EQ(Tick(), Change::kNone);
  EXPECT_EQ(round_, Round::kManyServers);
  EXPECT_FALSE(readiness_.is_ready());
  readiness_.OnAnswer(now_ns_);
  EXPECT_EQ(Tick(), Change::kRegained);
  EXPECT_EQ(round_, Round::kOneServer);
  EXPECT_TRUE(readiness_.is_ready());
  EXPECT_EQ(readiness_.outages(), 1u);
}

TEST_F(ReadinessTest, NewGatewayIsReadyAfterItsFirstReply) {
  readiness_.ProbeAlways();
  readiness_.AwaitFirstProbe();
  Tick();
  EXPECT_EQ(round_, Round::kManyServers);
  EXPECT_FALSE(readiness_.is_ready());
  readiness_.OnAnswer(now_ns_);
  EXPECT_TRUE(readiness_.is_ready());
}

TEST(PrimaryReachTest, ShardThatIsLostForAllMakesNobodyWorse) {
  PrimaryReach early, late, whole;
  const uint32_t shard[] = {0};
  for (int second = 0; second < 40; ++second) {
    const auto probe = [&](PrimaryReach& reach, int lost_at) {
      const int64_t round = reach.BeginRound(1);
      if (second < lost_at || second >= lost_at + 10)
        reach.OnReply(round, shard);
    };
    probe(early, 10);
    probe(late, 13);
    probe(whole, 99);
    EXPECT_LE(early.missed().always, late.missed().ever);
    EXPECT_LE(late.missed().always, early.missed().ever);
    EXPECT_EQ(early.missed().always > whole.missed().ever,
              second >= 15 && second <= 20);
  }
}

TEST_F(ReadinessTest, ProbesOnlyWhileItMatters) {
  Tick();
  EXPECT_EQ(round_, Round::kNone);
  readiness_.Suspect();
  Tick();
  EXPECT_EQ(round_, Round::kOneServer);
  readiness_.OnAnswer(now_ns_);
  Tick();
  EXPECT_EQ(round_, Round::kNone);
}

TEST_F(ReadinessTest, ThreadsShareTheRounds) {
  readiness_.ProbeAlways();
  Tick();
  for (int i = 0; i < 64; ++i) {
    EXPECT_EQ(readiness_.BeginRound(now_ns_ + i), Round::kNone);
  }
}

TEST_F(ReadinessTest, LateAnswerTellsOnlyOfItsOwnRound) {
  LoseServers();
  EXPECT_EQ(readiness_.served_after_ns(), 0);
  readiness_.OnAnswer(7 * kSecondNs);
  readiness_.OnAnswer(6 * kSecondNs);
  EXPECT_EQ(readiness_.served_after_ns(), 7 * kSecondNs);
}

TEST_F(ReadinessTest, PauseOfTheProcessIsNoOutage) {
  readiness_.ProbeAlways();
  Tick();
  now_ns_ += 3600 * kSecondNs;
  EXPECT_EQ(Tick(), Change::kNone);
}

TEST_F(ReadinessTest, GatewayThatLosesItsTokensIsReady) {
  LoseServers();
  EXPECT_EQ(readiness_.Judge(now_ns_ + 2 * kSecondNs), Change::kNone);
  EXPECT_EQ(readiness_.Judge(now_ns_ + 7 * kSecondNs), Change::kRegained);
}

TEST_F(ReadinessTest, OneOfTwoMembersKeepsItReadyOnlyForALease) {
  constexpr int kLeaseSeconds = 30;
  readiness_.ProbeAlways();
  Tick();
  readiness_.OnAnswer(now_ns_);
  int seconds = 1;
  for (; seconds < 100 && Tick() == Change::kNone; ++seconds) {
    readiness_.OnAnswerOfHalf(now_ns_, kLeaseSeconds * kSecondNs);
  }
  EXPECT_EQ(seconds, kLeaseSeconds - 1 + Readiness::kMaxSilentRounds);
}

}  // namespace
}  // namespace whale::gateway::readiness_test
