#include "logstore/plain_puts.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>

#include "common/prng.h"
#include "logstore/test_memory.h"

namespace whale::logstore::plain_puts_test {
namespace {

constexpr Epoch kEpoch{5};

class PlainPutsTest : public testing::Test {
 protected:
  PlainPutsTest() {
    history_.Add(kEpoch, log_.begin());
    EXPECT_TRUE(log_.AddSegment(1));
  }
  bool Reads(Lsn begin, Lsn lsn, Lsn end) const {
    RecordHeader header{};
    return PlainPuts(log_, history_, begin, end).Read(lsn, &header) != nullptr;
  }

  TestPool test_{SmallGeometry(16384, 8, 1)};
  Log log_{test_.pool.get(), ShardId(0)};
  History history_;
};

// A bit is flipped. Half of the times the checksum is made right again, so that
// only the other checks can tell.
TEST_F(PlainPutsTest, AcceptsExactlyThePlainPutsThatCheckAccepts) {
  Prng prng(1);
  int accepted = 0;
  constexpr int kRounds = 20'000;
  for (int round = 0; round < kRounds; ++round) {
    const Lsn lsn = log_.begin() + prng.Below(4) * kRecordAlignment;
    log_.set_end(lsn);
    const RecordHeader* header =
        log_.TryAppend({.epoch = kEpoch}, std::string(1 + prng.Below(3), 'k'),
                       std::string(prng.Below(300), 'v'));
    ASSERT_NE(header, nullptr);
    std::byte* const record = log_.At(lsn);
    const uint64_t range = round % 4 == 0 ? OwnBytes(*header) : sizeof(*header);
    record[prng.Below(range)] ^= std::byte{1} << prng.Below(8);
    if (round % 2 == 1 && OwnBytes(*header) < 16000) {
      const uint32_t checksum = ChecksumInPlace(record);
      std::memcpy(record, &checksum, sizeof(checksum));
    }
    const bool expected = header->type == RecordType::kPut &&
                          header->flags == 0 &&
                          log_.Check(lsn, history_) == Log::Validity::kValid;
    ASSERT_EQ(Reads(log_.begin(), lsn, kMaxLsn), expected) << round;
    accepted += expected ? 1 : 0;
  }
  EXPECT_GT(accepted, kRounds / 10);
  EXPECT_LT(accepted, kRounds / 2);
}

TEST_F(PlainPutsTest, StaysWithinItsStretch) {
  const Lsn lsn = log_.end();
  ASSERT_NE(log_.TryAppend({.epoch = kEpoch}, "key", "value"), nullptr);
  EXPECT_TRUE(Reads(lsn, lsn, log_.end()));
  EXPECT_FALSE(Reads(lsn, lsn, Lsn(log_.end().value() - 1)));
  EXPECT_FALSE(Reads(log_.SegmentStart(2), log_.SegmentStart(2), kMaxLsn));
  history_.Add(Epoch(6), lsn);
  EXPECT_FALSE(Reads(lsn, lsn, log_.end()));
}

}  // namespace
}  // namespace whale::logstore::plain_puts_test
