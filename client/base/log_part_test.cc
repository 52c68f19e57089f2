#include "client/base/log_part.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "common/units.h"
#include "logstore/log_filter.h"
#include "logstore/record.h"

namespace whale::client::log_part_test {
namespace {

using logstore::RecordHeader;
using logstore::RecordType;

constexpr uint64_t kBegin = 4096;

// A log, and the keys that a client reads from it.
class LogPartTest : public testing::Test {
 protected:
  void Add(RecordType type, const std::string& key, const std::string& value,
           uint8_t flags = 0) {
    RecordHeader header{};
    header.flags = flags;
    header.magic = logstore::MagicOf(ShardId(0));
    header.type = type;
    header.key_bytes = static_cast<uint16_t>(key.size());
    header.value_bytes = static_cast<uint32_t>(value.size());
    header.lsn = kBegin + log_.size();
    std::string record(reinterpret_cast<const char*>(&header), sizeof(header));
    record += key + value;
    record.resize(logstore::RecordBytes(header));
    header.checksum = logstore::ChecksumInPlace(
        reinterpret_cast<const std::byte*>(record.data()));
    record.replace(0, sizeof(header.checksum),
                   reinterpret_cast<const char*>(&header.checksum),
                   sizeof(header.checksum));
    log_ += record;
  }
  // Reads so many bytes from an LSN on.
  absl::Status Read(uint64_t from, size_t bytes = std::string::npos) {
    LogPart part(from, kBegin + log_.size());
    keys_.clear();
    const absl::Status status = part.Read(
        log_.substr(from - kBegin, bytes), [this](const RecordHeader& record) {
          keys_.emplace_back(logstore::KeyOf(record));
        });
    next_ = part.next();
    needed_bytes_ = part.needed_bytes();
    return status;
  }

  std::string log_;
  std::vector<std::string> keys_;
  uint64_t next_ = 0;
  uint64_t needed_bytes_ = 0;
};

using Keys = std::vector<std::string>;

std::string GapUpTo(uint64_t end) {
  logstore::LogGap gap{.last_lsn = end - 64,
                       .write_lsn = kBegin,
                       .lsn = kBegin,
                       .end = end,
                       .last_checksum = 7,
                       .write_checksum = 8};
  gap.checksum = gap.Checksum();
  return {reinterpret_cast<const char*>(&gap), sizeof(gap)};
}

TEST_F(LogPartTest, GapEndsAtASplit) {
  proto::Handover split;
  split.set_parent_lsn(kBegin + 128);
  LogPart part(kBegin, kBegin + 640);
  part.EndAt(&split);
  ASSERT_TRUE(part.Read(GapUpTo(kBegin + 640), [](const auto&) {}).ok());
  EXPECT_EQ(part.next(), kBegin + 128);
  EXPECT_FALSE(part.last().has_value());
  EXPECT_EQ(part.last_write().value_or(RecordHeader()).checksum, 8U);
}

TEST_F(LogPartTest, BadGapSkipsNothing) {
  std::string corrupt = GapUpTo(kBegin + 64);
  corrupt.back() ^= 1;
  for (const auto& gap : {corrupt, GapUpTo(kBegin), GapUpTo(kBegin + 704)}) {
    LogPart part(kBegin, kBegin + 640);
    EXPECT_FALSE(part.Read(gap, [](const auto&) {}).ok());
    EXPECT_EQ(part.next(), kBegin);
  }
}

TEST_F(LogPartTest, AnswerThatEndsInsideARecordHasTheOnesBefore) {
  Add(RecordType::kPut, "a", "value");
  Add(RecordType::kSessionOpen, "", "");
  Add(RecordType::kDelete, "b", "");
  const uint64_t third = kBegin + log_.size();
  Add(RecordType::kPut, "c", std::string(1000, 'v'));
  for (const size_t cut : {1, 48, 500}) {
    ASSERT_TRUE(Read(kBegin, third - kBegin + cut).ok());
    EXPECT_EQ(keys_, (Keys{"a", "b"}));
    EXPECT_EQ(next_, third);
    EXPECT_EQ(needed_bytes_, 0u);
  }
  ASSERT_TRUE(Read(third, 500).ok());
  EXPECT_EQ(keys_, Keys());
  EXPECT_EQ(next_, third);
  ASSERT_EQ(needed_bytes_, kBegin + log_.size() - third);
  ASSERT_TRUE(Read(third, needed_bytes_).ok());
  EXPECT_EQ(keys_, Keys{"c"});
  EXPECT_EQ(next_, kBegin + log_.size());
}

TEST_F(LogPartTest, NoBytesMeanThatNothingComesBeforeTheWatermark) {
  LogPart now(0, 8192);
  EXPECT_TRUE(now.Read("", [](const RecordHeader&) {}).ok());
  EXPECT_EQ(now.next(), 8192u);
  LogPart later(8176, 8192);
  EXPECT_TRUE(later.Read("", [](const RecordHeader&) {}).ok());
  EXPECT_EQ(later.next(), 8192u);
  LogPart ahead(9008, 8192);
  EXPECT_TRUE(ahead.Read("", [](const RecordHeader&) {}).ok());
  EXPECT_EQ(ahead.next(), 9008u);
}

TEST_F(LogPartTest, PadsArePassedWithoutTheirBodies) {
  Add(RecordType::kPad, "", std::string(2000, 'x'));
  ASSERT_TRUE(Read(kBegin, 100).ok());
  EXPECT_EQ(next_, kBegin + log_.size());
}

TEST_F(LogPartTest, ValueThatComesBackAfterItsDeleteIsNoChange) {
  Add(RecordType::kPut, "a", "value");
  Add(RecordType::kDelete, "a", "");
  const uint64_t third = kBegin + log_.size();
  Add(RecordType::kRelocated, "a", "value");
  ASSERT_TRUE(Read(third).ok());
  EXPECT_EQ(keys_, Keys());
  EXPECT_EQ(next_, kBegin + log_.size());
}

TEST_F(LogPartTest, MissingAndLostValuesEndTheChanges) {
  for (const RecordType type : {RecordType::kMissing, RecordType::kLost}) {
    log_.clear();
    Add(RecordType::kPut, "a", "value");
    const uint64_t second = kBegin + log_.size();
    Add(type, type == RecordType::kMissing ? "k" : "", std::string(16, 'x'));
    ASSERT_TRUE(Read(kBegin).ok());
    EXPECT_EQ(keys_, Keys{"a"});
    EXPECT_TRUE(absl::IsOutOfRange(Read(second)));
  }
}

// The primary cleans while the answer is on its way from the log.
TEST_F(LogPartTest, MarkedRecordsEndTheChangesAndAreNoDamage) {
  Add(RecordType::kDead, "a", "value");
  EXPECT_TRUE(absl::IsOutOfRange(Read(kBegin)));
  log_.clear();
  Add(RecordType::kPut, "a", "value", logstore::kFlagExpired);
  EXPECT_TRUE(absl::IsOutOfRange(Read(kBegin)));
}

TEST_F(LogPartTest, EachDamagedByteIsFound) {
  Add(RecordType::kPut, "a", "value");
  const std::string whole = log_;
  for (size_t at = 0; at < sizeof(RecordHeader) + 6; ++at) {
    log_ = whole;
    log_[at] = static_cast<char>(log_[at] ^ 0x55);
    EXPECT_TRUE(!Read(kBegin).ok() || needed_bytes_ > 0) << at;
    EXPECT_EQ(keys_, Keys()) << at;
  }
  log_ = whole;
  log_[sizeof(RecordHeader)] = 'x';
  EXPECT_TRUE(absl::IsDataLoss(Read(kBegin)));
}

TEST_F(LogPartTest, PositionInsideARecordIsNoCorruption) {
  Add(RecordType::kPut, "a", std::string(100, 'v'));
  const uint64_t second = kBegin + log_.size();
  Add(RecordType::kPut, "b", std::string(100, 'v'));
  for (uint64_t from = kBegin + 1; from < kBegin + log_.size(); ++from) {
    if (from == second) continue;
    EXPECT_TRUE(absl::IsInvalidArgument(Read(from))) << from - kBegin;
  }
}

}  // namespace
}  // namespace whale::client::log_part_test
