#include "common/adaptive_spin.h"

#include <gtest/gtest.h>

namespace whale::adaptive_spin_test {
namespace {

constexpr int64_t kMostNs = 200;
constexpr int64_t kFreeCallNs = 0;
constexpr int64_t kMs = 1'000'000;

class TestClock final : public Clock {
 public:
  int64_t NowNs() override {
    ++readings;
    return now_ns;
  }
  int64_t now_ns = 0;
  int readings = 0;  // a spin reads the clock only after an offer
};

// Looks at `now_ns`; an offer of the processor lasts `away_ns`.
bool Look(AdaptiveSpin* spin, TestClock* clock, int64_t now_ns,
          int64_t away_ns) {
  clock->now_ns = now_ns + away_ns;
  return spin->KeepLooking(now_ns);
}

// Looks until told to sleep, then work comes `idle_ns` after it ran out.
// Returns whether it slept.
bool Idle(AdaptiveSpin* spin, int64_t* now_ns, int64_t idle_ns) {
  const int64_t end_ns = *now_ns + idle_ns;
  bool slept = false;
  for (; *now_ns < end_ns; ++*now_ns) {
    if (slept || spin->KeepLooking(*now_ns)) continue;
    spin->OnSleep();
    slept = true;
  }
  spin->OnWork(*now_ns);
  return slept;
}

TEST(AdaptiveSpin, LooksThroughShortIdleTimes) {
  TestClock clock;
  AdaptiveSpin spin(&clock, kMostNs, kFreeCallNs);
  int64_t now_ns = 0;
  for (int i = 0; i < 10; ++i) EXPECT_FALSE(Idle(&spin, &now_ns, kMostNs - 1));
  EXPECT_EQ(spin.window_ns(), kMostNs);
}

TEST(AdaptiveSpin, StopsLookingWhereItBringsNothing) {
  TestClock clock;
  AdaptiveSpin spin(&clock, kMostNs, kFreeCallNs);
  int64_t now_ns = 0;
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(Idle(&spin, &now_ns, 10 * kMostNs));
  EXPECT_EQ(spin.window_ns(), 0);
  EXPECT_FALSE(spin.KeepLooking(now_ns));
}

TEST(AdaptiveSpin, LooksAgainOnceIdleTimesAreShort) {
  TestClock clock;
  AdaptiveSpin spin(&clock, kMostNs, kFreeCallNs);
  int64_t now_ns = 0;
  for (int i = 0; i < 4; ++i) Idle(&spin, &now_ns, 10 * kMostNs);
  EXPECT_TRUE(Idle(&spin, &now_ns, 8));
  EXPECT_EQ(spin.window_ns(), kMostNs / 4);
  EXPECT_FALSE(Idle(&spin, &now_ns, kMostNs / 4));
  EXPECT_TRUE(Idle(&spin, &now_ns, kMostNs / 2));
  EXPECT_EQ(spin.window_ns(), kMostNs / 2);
}

TEST(AdaptiveSpin, SleepsAtOnceForAWhileWhereOffersTakeLong) {
  TestClock clock;
  AdaptiveSpin spin(&clock, 50 * kMs, kFreeCallNs);
  EXPECT_TRUE(Look(&spin, &clock, 1 * kMs, 0));  // too early for an offer
  EXPECT_TRUE(Look(&spin, &clock, 2 * kMs, 100));
  EXPECT_TRUE(Look(&spin, &clock, 3 * kMs, 3 * kMs));
  EXPECT_TRUE(Look(&spin, &clock, 6 * kMs, 3 * kMs));
  EXPECT_TRUE(Look(&spin, &clock, 9 * kMs, 3 * kMs));
  EXPECT_FALSE(Look(&spin, &clock, 12 * kMs, 0));
  spin.OnWork(13 * kMs);
  EXPECT_FALSE(Look(&spin, &clock, 14 * kMs, 0));
  spin.OnWork(200 * kMs);
  EXPECT_TRUE(Look(&spin, &clock, 201 * kMs, 0));
  EXPECT_TRUE(Look(&spin, &clock, 202 * kMs, 0));
}

TEST(AdaptiveSpin, AFewTimeSlicesLostNowAndThenAreNoReason) {
  TestClock clock;
  AdaptiveSpin spin(&clock, 50 * kMs, kFreeCallNs);
  for (int64_t now_ns = kMs; now_ns < 1000 * kMs; now_ns += 20 * kMs) {
    EXPECT_TRUE(Look(&spin, &clock, now_ns, 0));
    EXPECT_TRUE(Look(&spin, &clock, now_ns + kMs, 3 * kMs));
    spin.OnWork(now_ns + 5 * kMs);
  }
}

// A thread waits 5 us for each of 100 replies, after one long wait. Each offer
// lasts `away_ns`. Returns the number of offers in the short waits.
int OffersInShortWaits(int64_t system_call_ns, int64_t away_ns) {
  TestClock clock;
  AdaptiveSpin spin(&clock, AdaptiveSpin::kMostNs, system_call_ns);
  Look(&spin, &clock, 0, away_ns);
  Look(&spin, &clock, 50'000, away_ns);
  EXPECT_GT(clock.readings, 0);
  clock.readings = 0;
  for (int64_t reply = 1; reply <= 100; ++reply) {
    spin.OnWork(reply * kMs);
    for (const int64_t waited_ns : {0, 2'500, 5'000}) {
      EXPECT_TRUE(Look(&spin, &clock, reply * kMs + waited_ns, away_ns));
    }
  }
  return clock.readings;
}

TEST(AdaptiveSpin, CostlySystemCallIsNotMistakenForANeighbor) {
  EXPECT_EQ(OffersInShortWaits(/*system_call_ns=*/1'150, /*away_ns=*/2'000), 0);
  EXPECT_EQ(OffersInShortWaits(/*system_call_ns=*/100, /*away_ns=*/200), 100);
}

TEST(AdaptiveSpin, OffersAtOnceWhileANeighborTakesTheProcessor) {
  EXPECT_EQ(OffersInShortWaits(/*system_call_ns=*/1'150, /*away_ns=*/6'000),
            300);
  EXPECT_EQ(OffersInShortWaits(/*system_call_ns=*/100, /*away_ns=*/2'000), 300);
}

// Works in the background, in turns of a microsecond. An offer of the processor
// lasts `away_ns`. Returns the number of offers.
int WorkInBackground(AdaptiveSpin* spin, TestClock* clock, int turns,
                     int64_t away_ns = 0, bool batched = false) {
  int offers = 0;
  for (int turn = 0; turn < turns; ++turn) {
    const int64_t now_ns = clock->now_ns + 1000;
    clock->now_ns = now_ns + away_ns;
    if (spin->OnBackgroundWork(now_ns, batched)) {
      ++offers;
    } else {
      clock->now_ns = now_ns;
    }
  }
  return offers;
}

TEST(AdaptiveSpin, BackgroundWorkTakesNoWholeTimeSlice) {
  TestClock clock;
  clock.now_ns = kMs;
  AdaptiveSpin spin(&clock, AdaptiveSpin::kMostNs, kFreeCallNs);
  EXPECT_EQ(WorkInBackground(&spin, &clock, 400), 0);
  spin.KeepLooking(clock.now_ns);
  EXPECT_EQ(WorkInBackground(&spin, &clock, 400), 0);
  EXPECT_EQ(WorkInBackground(&spin, &clock, 2000), 4);
}

TEST(AdaptiveSpin, BackgroundWorkOffersSoonAfterARequest) {
  TestClock clock;
  clock.now_ns = kMs;
  AdaptiveSpin spin(&clock, AdaptiveSpin::kMostNs, kFreeCallNs);
  spin.OnWork(clock.now_ns);
  EXPECT_EQ(WorkInBackground(&spin, &clock, 10), 1);
}

TEST(AdaptiveSpin, BackgroundWorkOffersOftenBesideBatches) {
  TestClock clock;
  clock.now_ns = kMs;
  AdaptiveSpin spin(&clock, AdaptiveSpin::kMostNs, kFreeCallNs);
  EXPECT_EQ(WorkInBackground(&spin, &clock, 60, 0, /*batched=*/true), 10);
}

TEST(AdaptiveSpin, BackgroundWorkStopsOfferingWhereOffersTakeLong) {
  TestClock clock;
  clock.now_ns = 100 * kMs;
  AdaptiveSpin spin(&clock, AdaptiveSpin::kMostNs, kFreeCallNs);
  EXPECT_EQ(WorkInBackground(&spin, &clock, 50'000, 3 * kMs), 3);
}

TEST(AdaptiveSpin, ZeroNeverLooks) {
  TestClock clock;
  AdaptiveSpin spin(&clock, 0, kFreeCallNs);
  EXPECT_FALSE(spin.KeepLooking(1));
  spin.OnSleep();
  spin.OnWork(2);
  EXPECT_FALSE(spin.KeepLooking(3));
}

struct Waits {
  int offers = 0;
  int sleeps = 0;
};
constexpr int kReplies = 5000;

// A client whose replies take a millisecond. An offer lasts `away_ns`.
Waits AwaitReplies(int64_t away_ns, int64_t most_ns = AdaptiveSpin::kMostNs) {
  TestClock clock;
  AdaptiveSpin spin(&clock, most_ns, kFreeCallNs);
  spin.SpinOnlyWhileItPays();
  spin.TakeTurnsWhileItPays();
  Waits waits;
  int64_t now_ns = 0;
  for (int i = 0; i < kReplies; ++i) {
    for (const int64_t reply_ns = now_ns + kMs; now_ns < reply_ns;) {
      const bool looks = Look(&spin, &clock, now_ns, away_ns);
      if (!looks) spin.OnSleep();
      ++(looks ? waits.offers : waits.sleeps);
      now_ns = looks ? clock.now_ns : reply_ns;
    }
    spin.OnWork(now_ns);
  }
  return waits;
}

TEST(AdaptiveSpin, ClientsOfABusyHostTakeTurns) {
  EXPECT_LT(AwaitReplies(kMs / 2).sleeps, kReplies / 100);
}

TEST(AdaptiveSpin, ClientOfAFarServerSleeps) {
  EXPECT_LT(AwaitReplies(/*away_ns=*/5000).offers, kReplies / 20);
}

TEST(AdaptiveSpin, ClientBesideAComputingThreadSleeps) {
  EXPECT_LT(AwaitReplies(3 * kMs).offers, kReplies / 100);
}

TEST(AdaptiveSpin, ZeroTakesNoTurns) {
  EXPECT_EQ(AwaitReplies(kMs / 2, /*most_ns=*/0).offers, 0);
}

}  // namespace
}  // namespace whale::adaptive_spin_test
