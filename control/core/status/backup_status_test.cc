#include "control/core/status/backup_status.h"

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::control::backup_status_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int64_t kNowS = 1'800'000'000;

proto::BackupRecord Aged(int64_t age_s) {
  proto::BackupRecord record;
  record.set_is_scheduled(true);
  record.set_last_complete_s(kNowS - age_s);
  return record;
}

// The server knows the standby by another address than that advertises.
proto::ClusterStatus StatusWith(
    const std::optional<proto::BackupRecord>& leader,
    const std::optional<proto::BackupRecord>& standby) {
  proto::ClusterStatus status;
  status.mutable_control_plane()->add_coordinators()->set_leads(true);
  auto* const other = status.mutable_control_plane()->add_coordinators();
  other->set_address("host2:7400");
  other->set_id(2);
  auto* const probe = status.add_reports()->add_coordinators();
  probe->set_address("10.0.0.2:7400");
  probe->mutable_access()->set_id(2);
  if (standby) *probe->mutable_access()->mutable_backup() = *standby;
  AddBackupStatus(leader, kNowS, &status);
  return status;
}

TEST(BackupStatusTest, NewestScheduledRecordCounts) {
  for (const proto::BackupRecord& other :
       {proto::BackupRecord(), Aged(99999)}) {
    for (const auto& status :
         {StatusWith(other, Aged(1200)), StatusWith(Aged(1200), other)}) {
      EXPECT_EQ(LastBackupText(status.backup()), "20 min ago");
      EXPECT_THAT(status.warnings(), IsEmpty());
    }
  }
}

TEST(BackupStatusTest, WarnsOfOldAbsentAndImpossibleTimes) {
  for (const int64_t age_s : {int64_t{-60}, kBackupOverdueS}) {
    EXPECT_THAT(StatusWith({}, Aged(age_s)).warnings(), IsEmpty()) << age_s;
  }
  for (const int64_t age_s : {kBackupOverdueS + 1, kNowS, -kNowS}) {
    EXPECT_THAT(StatusWith({}, Aged(age_s)).warnings(),
                ElementsAre(HasSubstr("host2:7400")))
        << age_s;
  }
}

TEST(BackupStatusTest, SaysNoneOnlyIfAllCoordinatorsDo) {
  const proto::BackupRecord off;
  EXPECT_FALSE(StatusWith({}, {}).has_backup());
  EXPECT_EQ(LastBackupText(StatusWith(off, off).backup()), "none scheduled");
  EXPECT_THAT(StatusWith(off, off).warnings(), IsEmpty());
  EXPECT_EQ(LastBackupText(StatusWith(off, {}).backup()),
            "not known; no record has come from host2:7400");
}

}  // namespace
}  // namespace whale::control::backup_status_test
