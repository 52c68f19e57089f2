#include "tools/backup/cuts.h"

#include <gtest/gtest.h>

namespace whale::tools::cuts_test {
namespace {

// The backup ends at 1000 in epoch 5. Server 1 is a member of epoch 30.
class CutsTest : public testing::Test {
 protected:
  CutsTest() : entry_(status_.mutable_map()->add_shards()) {
    entry_->set_epoch(30);
    entry_->add_members(1);
  }
  void AddEpoch(uint64_t epoch, uint64_t start) {
    proto::EpochStart* added = entry_->add_epoch_starts();
    added->set_epoch(epoch);
    added->set_start(start);
  }
  void AddLineage(uint32_t server, uint64_t epoch, uint64_t start) {
    proto::ServerReport* report = status_.add_reports();
    report->set_server_id(server);
    proto::ShardReport* own = report->add_shards();
    own->set_epoch(30);
    proto::EpochId* added = own->add_lineage();
    added->set_first_epoch(epoch);
    added->set_id(7);
    added->set_start(start);
  }
  std::optional<uint64_t> Cut() { return UnnamedCutBelow(status_, 0, backup_); }

  proto::ClusterStatus status_;
  proto::ShardEntry* entry_;
  ShardBackup backup_{.lsn = 1000, .epoch = 5};
};

TEST_F(CutsTest, OnlyALaterEpochBelowTheEndIsACut) {
  AddEpoch(5, 800);
  AddEpoch(6, 1000);
  EXPECT_EQ(Cut(), std::nullopt);
  AddEpoch(7, 900);
  EXPECT_EQ(Cut(), 900);
}

TEST_F(CutsTest, LineageOfAMemberShowsACutThatTheMapHasForgotten) {
  AddEpoch(30, 5000);
  AddLineage(/*server=*/2, 6, 700);
  EXPECT_EQ(Cut(), std::nullopt);
  AddLineage(/*server=*/1, 6, 900);
  EXPECT_EQ(Cut(), 900);
}

TEST_F(CutsTest, EpochThatWasUsedTwiceHasAnotherId) {
  AddLineage(/*server=*/1, 5, 800);
  EXPECT_EQ(Cut(), std::nullopt);
  backup_.epoch_id = 9;
  EXPECT_EQ(Cut(), 800);
  NoteEpoch(status_, 0, &backup_);
  EXPECT_EQ(backup_.epoch_id, 7U);
  EXPECT_EQ(Cut(), std::nullopt);
}

TEST_F(CutsTest, NamedLossIsLeftToTheBreaks) {
  AddEpoch(6, 900);
  proto::LostWrites* lost = status_.add_lost()->mutable_writes();
  lost->set_begin(900);
  lost->set_end(2000);
  EXPECT_EQ(Cut(), std::nullopt);
}

TEST_F(CutsTest, BackupOfAnOldReleaseHasNoEpoch) {
  AddEpoch(5, 800);
  backup_.epoch = 0;
  EXPECT_EQ(Cut(), std::nullopt);
}

}  // namespace
}  // namespace whale::tools::cuts_test
