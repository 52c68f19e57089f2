#include "logstore/history.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "common/prng.h"
#include "tests/support/test_size.h"

namespace whale::logstore::history_test {
namespace {

using ::testing::ElementsAre;

EpochStart At(uint64_t epoch, uint64_t start) {
  return {Epoch(epoch), Lsn(start)};
}

TEST(HistoryTest, EmptyHistoryAcceptsNothing) {
  const History history;
  EXPECT_FALSE(history.Accepts(Lsn(4096), 0));
  EXPECT_FALSE(history.Accepts(Lsn(4096), 1));
  EXPECT_EQ(history.EndOfLogIn(Epoch(1)), kMaxLsn);
}

TEST(HistoryTest, EpochOwnsPositionsUpToTheNextStart) {
  History history;
  history.Add(Epoch(1), Lsn(100));
  history.Add(Epoch(4), Lsn(300));
  EXPECT_TRUE(history.Accepts(Lsn(100), 1));
  EXPECT_TRUE(history.Accepts(Lsn(299), 1));
  EXPECT_FALSE(history.Accepts(Lsn(299), 4));
  EXPECT_TRUE(history.Accepts(Lsn(300), 4));
  EXPECT_FALSE(history.Accepts(Lsn(300), 1));
}

TEST(HistoryTest, RecordsOfACutRangeAreRejected) {
  History history;
  history.Add(Epoch(1), Lsn(100));
  history.Add(Epoch(2), Lsn(500));
  history.Add(Epoch(3), Lsn(400));  // cuts 2 away, and 1 from 400 on
  EXPECT_TRUE(history.Accepts(Lsn(399), 1));
  EXPECT_FALSE(history.Accepts(Lsn(400), 1));
  EXPECT_FALSE(history.Accepts(Lsn(600), 2));
  EXPECT_TRUE(history.Accepts(Lsn(600), 3));
  EXPECT_EQ(history.entries().size(), 2u);
}

TEST(HistoryTest, EpochWithoutRecordsTakesNoEntry) {
  History history;
  history.Add(Epoch(1), Lsn(100));
  history.Add(Epoch(2), Lsn(500));
  history.Add(Epoch(3), Lsn(500));
  EXPECT_THAT(history.entries(), ElementsAre(At(1, 100), At(3, 500)));
}

TEST(HistoryTest, OnlyTheLowBitsOfAnEpochAreCompared) {
  History history;
  history.Add(Epoch((uint64_t{7} << 32) | 9), Lsn(100));
  EXPECT_TRUE(history.Accepts(Lsn(100), 9));
  EXPECT_FALSE(history.Accepts(Lsn(100), 7));
  // Below the first start: older, also across the end of 32 bits.
  EXPECT_TRUE(history.Accepts(Lsn(99), UINT32_MAX));
  EXPECT_FALSE(history.Accepts(Lsn(99), 9));
  EXPECT_FALSE(history.Accepts(Lsn(99), 10));
}

TEST(HistoryTest, ListInAnyOrderGivesTheSameHistory) {
  const std::vector<EpochStart> entries = {At(3, 400), At(1, 100), At(0, 50),
                                           At(3, 900), At(2, 500)};
  const History history(entries);
  History expected;
  expected.Add(Epoch(1), Lsn(100));
  expected.Add(Epoch(2), Lsn(500));
  expected.Add(Epoch(3), Lsn(400));
  EXPECT_EQ(history, expected);
}

TEST(HistoryTest, LogOfAnOldEpochEndsAtTheNextStart) {
  History history;
  history.Add(Epoch(1), Lsn(100));
  history.Add(Epoch(2), Lsn(500));
  history.Add(Epoch(3), Lsn(400));
  history.Add(Epoch(7), Lsn(800));
  EXPECT_EQ(history.EndOfLogIn(Epoch(1)), Lsn(400));
  EXPECT_EQ(history.EndOfLogIn(Epoch(2)), Lsn(400));
  EXPECT_EQ(history.EndOfLogIn(Epoch(3)), Lsn(800));
  EXPECT_EQ(history.EndOfLogIn(Epoch(7)), kMaxLsn);
}

// Epochs come, cut others off, and are forgotten below where all replicas have
// everything. From there on the owner of a position is the only epoch that is
// accepted; below, the owner still is.
TEST(HistoryTest, AgreesWithAModelWhileEpochsAreForgotten) {
  Prng prng(11);
  for (int round = 0; round < SampleOrFull(30, 200); ++round) {
    History history;
    std::map<uint64_t, uint64_t> starts;  // by epoch
    uint64_t whole_below = 100;
    for (uint64_t epoch = 1; epoch <= 40; epoch += 1 + prng.Below(3)) {
      const uint64_t start =
          epoch == 1 ? 100 : whole_below + 10 * prng.Below(30);
      history.Add(Epoch(epoch), Lsn(start));
      starts[epoch] = start;
      if (prng.Chance(0.5)) {
        whole_below += 10 * prng.Below((start - whole_below) / 10 + 1);
        history.Forget(Lsn(whole_below));
      }
      for (uint64_t lsn = 100; lsn < 1500; lsn += 5) {
        // The newest epoch whose range has begun and that no later one cut.
        uint64_t owner = 0;
        for (const auto& [e, s] : starts) {
          if (s <= lsn) owner = e;
        }
        if (owner == 0) continue;
        ASSERT_TRUE(history.Accepts(Lsn(lsn), owner)) << lsn;
        ASSERT_FALSE(history.Accepts(Lsn(lsn), epoch + 1)) << lsn;
        if (lsn < whole_below) continue;
        for (const auto& [e, s] : starts) {
          ASSERT_EQ(history.Accepts(Lsn(lsn), e), e == owner) << lsn;
        }
      }
      ASSERT_TRUE(history.CanFollow(Lsn(whole_below)));
    }
  }
}

TEST(HistoryTest, AnyNumberOfEpochsFits) {
  History history;
  for (uint64_t epoch = 1; epoch <= 100'000; ++epoch) {
    history.Add(Epoch(epoch), Lsn(100 * epoch));
    history.Forget(Lsn(100 * epoch - 50));
    ASSERT_LE(history.entries().size(), 2u);
    // As it is copied from list to list, entry by entry.
    history = History(history.entries());
  }
  EXPECT_TRUE(history.Accepts(Lsn(100), 1));
  EXPECT_TRUE(history.Accepts(Lsn(100 * 50'000), 50'000));
  EXPECT_TRUE(history.Accepts(Lsn(100 * 100'000), 100'000));
  EXPECT_FALSE(history.Accepts(Lsn(100 * 100'000), 99'999));
}

TEST(HistoryTest, ReplicaFollowsUntilTheListIsFull) {
  History history;
  uint64_t epoch = 0;
  const Lsn durable(150);
  do {
    ++epoch;
    history.Add(Epoch(epoch), Lsn(100 * epoch));
  } while (history.CanFollow(durable));
  EXPECT_EQ(epoch, History::kMaxEntries);
  EXPECT_EQ(history.first_start(), Lsn(100));
  EXPECT_TRUE(history.CanFollow(Lsn(200)));
  history.Forget(Lsn(200));
  EXPECT_TRUE(history.CanFollow(Lsn(200)));
  // The list lacks an epoch that this replica may have to tell apart.
  EXPECT_FALSE(history.CanFollow(durable));
}

}  // namespace
}  // namespace whale::logstore::history_test
