#include "node/shard/durable_shard.h"

#include "common/prng.h"
#include "gtest/gtest.h"
#include "replica/test_store.h"

namespace whale::node::durable_shard_test {
namespace {

class DurableShardTest : public testing::Test, protected replica::TestStore {
 protected:
  DurableShardTest() : shard_(test_.pool.get(), kShard) {
    EXPECT_TRUE(shard_.Load().ok());
  }
  // Returns the ring of the new epoch.
  uint8_t Adopt() {
    proto::ShardDirective directive;
    directive.set_epoch(shard_.epoch().value() + 1);
    directive.set_start(state_->backup_log.announced().value());
    shard_.Adopt(directive, *state_);
    return shard_.saved().ring;
  }

  DurableShard shard_;
};

TEST_F(DurableShardTest, EachEpochHasTheOtherRing) {
  const uint8_t first = Adopt();
  EXPECT_NE(Adopt(), first);
  EXPECT_EQ(Adopt(), first);
}

// A restart finds no value for a hole, so it needs the metadata.
TEST_F(DurableShardTest,
       RingWithMetadataOfHolesStaysUntilItsSuccessorIsComplete) {
  const uint8_t old_ring = Adopt();
  state_->backup_log.OnAnnounced(state_->backup_log.announced(), 64,
                                 /*has_value=*/false);
  shard_.set_ring_is_complete(true);
  const uint8_t next = Adopt();
  EXPECT_NE(next, old_ring);
  // That epoch ends early.
  EXPECT_EQ(Adopt(), next);
  shard_.set_ring_is_complete(true);
  EXPECT_EQ(Adopt(), old_ring);
}

TEST_F(DurableShardTest, RestoredLogIsSoUntilTheNextEpoch) {
  Adopt();
  EXPECT_FALSE(shard_.saved().restored);
  logstore::ShardState restored = shard_.saved();
  restored.restored = true;
  test_.pool->StoreState(kShard, restored);
  DurableShard next(test_.pool.get(), kShard);
  ASSERT_TRUE(next.Load().ok());
  EXPECT_TRUE(next.saved().restored);
  proto::ShardDirective directive;
  directive.set_epoch(next.epoch().value() + 1);
  next.Adopt(directive, *state_);
  EXPECT_FALSE(next.saved().restored);
}

// Else a restart takes bytes that never reached the disk for records.
TEST_F(DurableShardTest, FloorsReachTheDiskAfterTheLogBelowThem) {
  constexpr int64_t kLongNs = 1'000'000'000'000;
  Adopt();
  const Lsn before = shard_.saved().announced;
  Prng random(1);
  for (int64_t i = 1; i <= 300; ++i) {
    state_->backup_log.OnAnnounced(state_->backup_log.announced(), 64,
                                   /*has_value=*/true);
    state_->committed = state_->backup_log.announced();
    test_.memory.LosePowerAfter(0);
    shard_.SaveFloors(*state_, i * kLongNs);
    test_.memory.Crash(random);
    DurableShard restored(test_.pool.get(), kShard);
    ASSERT_TRUE(restored.Load().ok());
    ASSERT_EQ(restored.saved().announced, before);
  }
}

// A peer's WRITE may have landed without its flush.
TEST_F(DurableShardTest, ReportedRecordsSurviveAPowerLoss) {
  const std::string value(2000, 'v');
  logstore::Log& log = state_->log;
  Adopt();
  log.Write(log.Reserve(1, value.size()),
            {.type = logstore::RecordType::kPut, .epoch = epoch_}, "k", value);
  state_->backup_log.OnAnnouncedUpTo(log.end());
  shard_.SaveWhole(*state_);
  Prng random(1);
  ASSERT_NO_FATAL_FAILURE(Restart(random));
  EXPECT_FALSE(IsAbsent("k"));
}

}  // namespace
}  // namespace whale::node::durable_shard_test
