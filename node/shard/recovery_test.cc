#include "node/shard/recovery.h"

#include <gtest/gtest.h>

#include <cstring>
#include <string>

#include "replica/cells.h"
#include "replica/test_store.h"

namespace whale::node::recovery_test {
namespace {

class RecoveryTest : public testing::Test, protected replica::TestStore {
 protected:
  RecoveryTest() {
    EXPECT_TRUE(Put("key", "value"));
    // The primary has delivered and committed more than the pool has.
    const uint64_t end = state_->log.end().value() + 640;
    replica::StoreOwnCell(test_.pool->Area(kShard).delivery_cells,
                          replica::DeliveryCell{.epoch = epoch_.value(),
                                                .delivered = end,
                                                .committed = end,
                                                .sequence = 1});
    state_.reset();
    test_.Reopen();
  }

  RecoveredLog Recover(bool restored) {
    saved_.restored = restored;
    state_ = std::make_unique<replica::ReplicaState>(test_.pool.get(), kShard);
    state_->history = saved_.history;
    return RecoverLog(saved_, state_.get());
  }
};

TEST_F(RecoveryTest, RecordsThatWereCommittedAndAreGoneAreDamage) {
  EXPECT_EQ(Recover(/*restored=*/false).damaged_places, 1u);
}

TEST_F(RecoveryTest, GapReachesToWhatTheCellsProve) {
  const RecoveredLog recovered = Recover(/*restored=*/false);
  const Lsn end = state_->log.end();
  ASSERT_EQ(recovered.gaps.size(), 1u);
  EXPECT_EQ(recovered.gaps[0], (replica::LsnRange{end, end + 640}));
  EXPECT_EQ(recovered.claimed, end + 640);
}

TEST_F(RecoveryTest, PrimarysCommitCellProvesItsRecords) {
  const logstore::ShardArea area = test_.pool->Area(kShard);
  const uint64_t end =
      replica::NewestWhole<replica::DeliveryCell>(area.delivery_cells)
          ->committed;
  std::memset(area.delivery_cells, 0,
              logstore::kDeliveryCells * logstore::kCellBytes);
  replica::StoreOwnCell(
      area.commit_cells,
      replica::CommitCell{
          .epoch = epoch_.value(), .committed = end, .sequence = 1});
  EXPECT_EQ(Recover(/*restored=*/false).damaged_places, 1u);
}

// The disk lagged, and its server lost power: the cell came to the disk without
// the records.
TEST_F(RecoveryTest, CellsProveNothingWhereTheDiskLagged) {
  EXPECT_EQ(Recover(/*restored=*/true).damage, "");
  EXPECT_NE(state_->index.Find(HashKey("key"), "key"), nullptr);
}

class LongLogTest : public testing::Test, protected replica::TestStore {};

TEST_F(LongLogTest, WalkAppliesNothingThatIsUncommitted) {
  const std::string value(100, 'v');
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Put(std::to_string(i), value));
  ASSERT_TRUE(PassTime(10));
  const Lsn committed = state_->log.end();
  ASSERT_TRUE(PassTime(20));
  for (int i = 100; i < 180; ++i) ASSERT_TRUE(Put(std::to_string(i), value));
  state_.reset();
  test_.Reopen();
  saved_.committed = committed;
  replica::ReplicaState state(test_.pool.get(), kShard);
  state.history = saved_.history;
  EXPECT_EQ(RecoverLog(saved_, &state).damage, "");
  EXPECT_EQ(state.committed, committed);
  EXPECT_EQ(state.index.size(), 100U);
  EXPECT_EQ(state.pending.size(), 80U);
  EXPECT_EQ(state.time.committed_ms(), 10U);
}

}  // namespace
}  // namespace whale::node::recovery_test
