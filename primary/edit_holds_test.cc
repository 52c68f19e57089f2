#include "primary/edit_holds.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "common/hash.h"
#include "proto/batch.h"

namespace whale::primary::edit_holds_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

const uint64_t kKey = HashKey("key");
constexpr fabric::ConnectionId kLoser{1};
constexpr Lsn kWinner{64};

class EditHoldsTest : public testing::Test {
 protected:
  void Lose(bool is_first_try = false) {
    holds_.OnLost(kKey, {.connection = kLoser, .is_first_try = is_first_try},
                  kWinner, now_ns_);
  }
  bool Keeps(uint64_t client, uint64_t hash = kKey) {
    return holds_.Keep({.connection = {client}, .tag = ++tags_, .hash = hash});
  }
  bool KeepsBatch(uint64_t client, uint64_t request, const char* key = "key",
                  wire::EntryKind kind = wire::EntryKind::kPut) {
    std::string entries;
    wire::AppendEntry({.kind = wire::EntryKind::kPut}, "own", "", &entries);
    wire::AppendEntry({.kind = kind}, key, "", &entries);
    return holds_.Keep({.connection = {client},
                        .tag = ++tags_,
                        .type = wire::RequestType::kBatch,
                        .session = SessionId(client),
                        .request = RequestNumber(request),
                        .value = entries});
  }
  // Returns the tags of the edits that are released meanwhile.
  std::vector<uint64_t> Pass(int ms, Lsn committed = kWinner + 64) {
    std::vector<uint64_t> tags;
    for (; ms > 0; --ms) {
      now_ns_ += 1'000'000;
      if (now_ns_ < holds_.due_ns()) continue;
      holds_.Release(committed, now_ns_,
                     [&](const Write& edit) { tags.push_back(edit.tag); });
    }
    return tags;
  }

  EditHolds holds_;
  int64_t now_ns_ = 0;
  uint64_t tags_ = 0;
};

TEST_F(EditHoldsTest, OthersEditsOfTheKeyWaitUntilTheWinAndKeepTheirOrder) {
  Lose();
  EXPECT_TRUE(Keeps(2));
  EXPECT_FALSE(Keeps(kLoser.value));
  EXPECT_FALSE(Keeps(2, kKey + 1));
  holds_.OnWon(kKey);
  EXPECT_TRUE(Keeps(2));
  EXPECT_THAT(Pass(1), ElementsAre(1, 4));
  EXPECT_FALSE(Keeps(2));
}

TEST_F(EditHoldsTest, OnlyBatchesThatWriteTheKeyWaitAndThoseOfLosersDoNot) {
  Lose();
  EXPECT_TRUE(KeepsBatch(2, 1));
  EXPECT_FALSE(KeepsBatch(2, 2, "other"));
  EXPECT_FALSE(KeepsBatch(2, 3, "key", wire::EntryKind::kIfVersion));
  EXPECT_FALSE(KeepsBatch(kLoser.value, 1));
  holds_.OnLost(kKey + 1, {.connection = {2}}, kWinner, now_ns_);
  EXPECT_FALSE(KeepsBatch(2, 4));
}

TEST_F(EditHoldsTest, RetryNeverPassesItsBatch) {
  Lose();
  EXPECT_TRUE(KeepsBatch(2, 1));
  // As a loser, its connection would pass.
  holds_.OnLost(kKey + 1, {.connection = {2}}, kWinner, now_ns_);
  EXPECT_TRUE(KeepsBatch(2, 1));
  holds_.OnWon(kKey);
  EXPECT_TRUE(KeepsBatch(2, 1));
  Lose();
  EXPECT_THAT(Pass(1), ElementsAre(1, 2));
  EXPECT_THAT(Pass(20), ElementsAre(3));
}

TEST_F(EditHoldsTest, ReleasedBatchThatLosesGetsTheNextTurn) {
  Lose();
  EXPECT_TRUE(KeepsBatch(2, 1) && KeepsBatch(3, 1));
  holds_.OnWon(kKey);
  holds_.Release(kWinner, now_ns_, [this](const Write& batch) {
    EXPECT_EQ(batch.tag, 1u);
    holds_.OnLost(kKey, batch, kWinner, now_ns_);
  });
  EXPECT_FALSE(KeepsBatch(2, 2));
  holds_.OnWon(kKey);
  EXPECT_THAT(Pass(1), ElementsAre(2));
}

TEST_F(EditHoldsTest, TimeCountsFromTheWinnersCommit) {
  Lose();
  EXPECT_TRUE(Keeps(2));
  EXPECT_THAT(Pass(1000, /*committed=*/kWinner), IsEmpty());
  EXPECT_THAT(Pass(15), IsEmpty());
  EXPECT_THAT(Pass(5), ElementsAre(1));
  Pass(1600);
  EXPECT_EQ(holds_.due_ns(), INT64_MAX);
}

TEST_F(EditHoldsTest, EternalLoserLeavesEditsHalfOfTheTime) {
  int free_ms = 0;
  size_t longest_ms = 0;
  for (int ms = 0; ms < 5000; ++ms) {
    Lose();
    if (!Keeps(2)) ++free_ms;
    longest_ms = std::max(longest_ms, Pass(1).size());
  }
  EXPECT_NEAR(free_ms, 2500, 200);
  EXPECT_NEAR(longest_ms, 256, 4);
}

TEST_F(EditHoldsTest, SlowLoserGetsItsTimeOnlyBesideSlowEditors) {
  for (const auto& [edits, retry_ms, hold_ms] :
       {std::array{8, 400, 800}, {8, 1400, 1500}, {100, 400, 16}}) {
    Lose();
    Pass(retry_ms);
    for (int i = 0; i < edits; ++i) ASSERT_FALSE(Keeps(2));
    Lose();
    EXPECT_TRUE(Keeps(2));
    EXPECT_THAT(Pass(hold_ms - 1), IsEmpty());
    EXPECT_THAT(Pass(5), ElementsAre(tags_));
    holds_.OnWon(kKey);
  }
}

TEST_F(EditHoldsTest, FirstTriesHoldBrieflyAtAnyInterval) {
  for (const int interval_ms : {40, 150, 300, 520, 800, 1400}) {
    for (int loss = 0; loss < 8; ++loss) {
      Pass(interval_ms);
      Lose(/*is_first_try=*/true);
      if (!Keeps(2)) continue;
      // The commit and the end are each noticed within 2 ms.
      for (int ms = 1; Pass(1).empty(); ++ms)
        ASSERT_LT(ms, 256 + 4) << interval_ms;
    }
  }
}

TEST_F(EditHoldsTest, RetryProlongsTheHoldOfAFirstTryOnce) {
  Lose(/*is_first_try=*/true);
  Pass(400);
  Lose(/*is_first_try=*/true);
  EXPECT_TRUE(Keeps(2));
  for (int ms = 0; ms < 800; ms += 10) {
    ASSERT_THAT(Pass(10), IsEmpty());
    Lose();
  }
  EXPECT_THAT(Pass(5), ElementsAre(1));
}

TEST_F(EditHoldsTest, EditsEndWithTheirConnectionOrEpoch) {
  Lose();
  EXPECT_TRUE(Keeps(2) && Keeps(3));
  holds_.OnConnectionLost({2});
  std::vector<uint64_t> refused;
  holds_.Abandon([&](const Write& edit) { refused.push_back(edit.tag); });
  EXPECT_THAT(refused, ElementsAre(2));
  EXPECT_THAT(Pass(100), IsEmpty());
}

}  // namespace
}  // namespace whale::primary::edit_holds_test
