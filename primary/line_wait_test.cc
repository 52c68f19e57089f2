#include "primary/line_wait.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>

#include "common/prng.h"

namespace whale::primary::line_wait_test {
namespace {

constexpr int64_t kRoundNs = 3'000;

class LineWaitTest : public testing::Test {
 protected:
  LineWaitTest() { Write(10, 1, kRoundNs); }

  // Keeps `writers` writes in flight, each in a round that takes `round_ns` and
  // up to `jitter_ns` more. Returns how many of the `count` may wait.
  int Write(int count, size_t writers, int64_t round_ns,
            int64_t jitter_ns = 0) {
    int waits = 0;
    for (int i = 0; i < count; ++i) {
      if (rounds_.size() == writers) CommitOldest();
      end_ += 160;
      wait_.OnLogEnd(end_, committed_, rounds_.size() + 1, now_ns_);
      EXPECT_LE(wait_.wait_ns(), LineWait::kMaxNs);
      waits += wait_.wait_ns() > 0 ? 1 : 0;
      wait_.OnRound(end_, now_ns_);
      const auto late_ns = static_cast<int64_t>(random_.Below(jitter_ns + 1));
      rounds_.push_back({end_, now_ns_ + round_ns + late_ns});
    }
    while (!rounds_.empty()) CommitOldest();
    return waits;
  }
  void CommitOldest() {
    now_ns_ = std::max(now_ns_, rounds_.front().done_at_ns);
    committed_ = rounds_.front().end;
    rounds_.pop_front();
    wait_.OnCommitted(committed_, /*cpus_flush=*/false, now_ns_);
  }

  struct Round {
    Lsn end;
    int64_t done_at_ns;
  };
  LineWait wait_;
  Prng random_{1};
  std::deque<Round> rounds_;
  Lsn end_;
  Lsn committed_;
  int64_t now_ns_ = 0;
};

TEST_F(LineWaitTest, NobodyWaitsWhileRoundsAreFast) {
  EXPECT_EQ(Write(1000, 8, kRoundNs, kRoundNs / 5), 0);
}

TEST_F(LineWaitTest, LastingQueueDoesNotBecomeTheReference) {
  EXPECT_GT(Write(100'000, 8, 20 * kRoundNs), 99'900);
}

TEST_F(LineWaitTest, NobodyWaitsAtAWorkerThatMostlyReads) {
  wait_.OnRequests(/*gets=*/950, /*writes=*/50);
  EXPECT_EQ(Write(1000, 8, 20 * kRoundNs), 0);
  wait_.OnRequests(/*gets=*/1000, /*writes=*/100);
  EXPECT_GT(Write(1000, 8, 20 * kRoundNs), 900);
}

TEST_F(LineWaitTest, OnlyTheFirstLoneWritesAfterFullLoadWait) {
  for (const int64_t jitter_ns : {int64_t{0}, 10 * kRoundNs}) {
    ASSERT_GT(Write(1000, 8, 20 * kRoundNs), 900);
    Write(LineWait::kMaxLoneWrites, 1, kRoundNs, jitter_ns);
    EXPECT_EQ(Write(1000, 1, kRoundNs, jitter_ns), 0);
  }
}

TEST_F(LineWaitTest, NoWriteWaitsAfterAPause) {
  ASSERT_GT(Write(1000, 8, 4 * kRoundNs), 900);
  now_ns_ += 2'000'000;
  EXPECT_EQ(Write(10, 1, kRoundNs), 0);
}

TEST_F(LineWaitTest, TwoWritersDoNotWaitForEachOther) {
  EXPECT_EQ(Write(1000, 2, kRoundNs, 10 * kRoundNs), 0);
}

TEST_F(LineWaitTest, LongerRouteBecomesTheReference) {
  ASSERT_GT(Write(1000, 8, 3 * kRoundNs), 900);
  Write(5000, 1, 3 * kRoundNs);
  EXPECT_EQ(Write(1000, 8, 3 * kRoundNs), 0);
}

}  // namespace
}  // namespace whale::primary::line_wait_test
