#include "chain/copy_sources.h"

#include <gtest/gtest.h>

namespace whale::chain::copy_sources_test {
namespace {

using From = CopySources::From;
constexpr int64_t kSecond = 1'000'000'000;

TEST(CopySources, PrimaryGivesWhatTheLastBackupDoesNotHave) {
  CopySources sources({ServerId(2), ServerId(3)});
  EXPECT_EQ(sources.backup(), ServerId(3));
  EXPECT_EQ(sources.ForRunAt(Lsn(100)), From::kNobodyYet);
  sources.OnReply(Lsn(100), Lsn(200));
  EXPECT_EQ(sources.ForRunAt(Lsn(99)), From::kPrimary);
  EXPECT_EQ(sources.ForRunAt(Lsn(100)), From::kBackup);
  EXPECT_EQ(sources.ForRunAt(Lsn(200)), From::kPrimary);
}

TEST(CopySources, SilentBackupsAreReplacedAndTriedAgainLater) {
  CopySources sources({ServerId(2), ServerId(3)});
  sources.OnAsked(0);
  EXPECT_FALSE(sources.Turn(kSecond / 10));
  EXPECT_TRUE(sources.Turn(kSecond));
  EXPECT_EQ(sources.backup(), ServerId(2));
  sources.OnAsked(kSecond);
  EXPECT_TRUE(sources.Turn(2 * kSecond));
  EXPECT_EQ(sources.ForRunAt(Lsn(100)), From::kPrimary);
  EXPECT_TRUE(sources.Turn(60 * kSecond));
  EXPECT_EQ(sources.backup(), ServerId(3));
}

TEST(CopyRace, IsLostOnlyIfTheLagDoesNotShrink) {
  CopyRace race;
  race.Turn(1000, 0);
  race.Turn(800, 2 * kSecond);
  race.Turn(900, 3 * kSecond);
  EXPECT_FALSE(race.is_lost());
  race.Turn(790, 4 * kSecond);
  EXPECT_TRUE(race.is_lost());
}

}  // namespace
}  // namespace whale::chain::copy_sources_test
