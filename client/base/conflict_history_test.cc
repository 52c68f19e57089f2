#include "client/base/conflict_history.h"

#include <gtest/gtest.h>

#include <string>

namespace whale::client::conflict_history_test {
namespace {

constexpr int64_t kMs = 1'000'000;

bool IsRetry(int64_t pause_ms, int64_t try_ms) {
  ConflictHistory history;
  uint8_t streak = 0;
  history.OnLost("k", 0, streak);
  history.OnRead("k", pause_ms * kMs);
  const int64_t now_ns = (pause_ms + try_ms) * kMs;
  history.OnRead("k", now_ns);
  EXPECT_FALSE(history.TakeRetry("other", now_ns, &streak));
  const bool is_retry = history.TakeRetry("k", now_ns, &streak);
  EXPECT_TRUE(history.empty());
  return is_retry;
}

TEST(ConflictHistoryTest, OnlyAQuickTryAfterALongPauseIsANewOne) {
  EXPECT_TRUE(IsRetry(0, 600));
  EXPECT_TRUE(IsRetry(100, 0));
  EXPECT_TRUE(IsRetry(800, 100));
  EXPECT_FALSE(IsRetry(800, 10));
  EXPECT_FALSE(IsRetry(6000, 600));
}

int StreakAfter(int64_t pause_ms, int64_t try_ms) {
  ConflictHistory history;
  history.OnLost("k", 0, 2);
  history.OnRead("k", pause_ms * kMs);
  uint8_t streak = 0;
  history.TakeRetry("k", (pause_ms + try_ms) * kMs, &streak);
  return streak;
}

TEST(ConflictHistoryTest, ShortPauseBeforeAQuickTryKeepsTheStreak) {
  EXPECT_EQ(StreakAfter(0, 64), 3);
  EXPECT_EQ(StreakAfter(100, 64), 3);
  EXPECT_EQ(StreakAfter(0, 65), 0);
  EXPECT_EQ(StreakAfter(129, 10), 0);
}

TEST(ConflictHistoryTest, FullHistoryStarvesNobodyAndEmptiesItself) {
  ConflictHistory history;
  uint8_t streak = 0;
  for (size_t i = 0; i < ConflictHistory::kMaxKeys; ++i)
    history.OnLost(std::to_string(i), 0, streak);
  history.OnLost("k", 0, streak);
  EXPECT_TRUE(history.TakeRetry("k", 0, &streak));
  history.OnRead("k", 6000 * kMs);
  EXPECT_TRUE(history.empty());
}

}  // namespace
}  // namespace whale::client::conflict_history_test
