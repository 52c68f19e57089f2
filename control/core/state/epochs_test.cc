#include "control/core/state/epochs.h"

#include "gtest/gtest.h"

namespace whale::control::epochs_test {
namespace {

TEST(EpochsDeathTest, NoEpochIsUsedTwice) {
  proto::StoredShard shard;
  AdoptEpoch(5, &shard);
  EXPECT_DEATH(AdoptEpoch(4, &shard), "check failed");
  EXPECT_DEATH(ReserveEpoch(5, &shard), "check failed");
  EXPECT_DEATH(EnterReservedEpoch(&shard), "check failed");

  ReserveEpoch(7, &shard);
  EXPECT_DEATH(ReserveEpoch(6, &shard), "check failed");
  EXPECT_DEATH(AdoptEpoch(8, &shard), "check failed");
  EXPECT_DEATH(BeginEmptyLogs(6, 0, 0, 0, &shard), "check failed");

  EnterReservedEpoch(&shard);
  EXPECT_EQ(shard.epoch(), 7U);
  EXPECT_EQ(shard.reserved_epoch(), 0U);
}

}  // namespace
}  // namespace whale::control::epochs_test
