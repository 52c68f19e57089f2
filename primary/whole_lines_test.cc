#include "primary/whole_lines.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "primary/round_end.h"
#include "primary/unsent_records.h"
#include "replica/test_replica.h"

namespace whale::primary::whole_lines_test {
namespace {

constexpr int64_t kWaitNs = 1000;
constexpr uint64_t kSegmentBytes = 256 << 10;

// Positions count from the start of the log.
class WholeLinesTest : public testing::Test {
 protected:
  using End = std::pair<uint64_t, uint64_t>;  // of records, and of bytes

  void Append(uint64_t record_bytes) {
    primary_.Append(
        Epoch(1), "k",
        std::string(record_bytes - sizeof(logstore::RecordHeader) - 1, 'v'));
  }
  End EndOf(uint64_t begin, int64_t now_ns = 0, int64_t wait_ns = kWaitNs) {
    const logstore::Log& log = primary_.log();
    const RoundSize size = lines_.SizeOf(unsent_.Find(log, start_ + begin),
                                         by_value_from_, wait_ns, now_ns);
    const RoundEnd end = ClampRound(
        log, start_ + begin, by_value_from_,
        {.round_bytes = size.round_bytes, .ahead_bytes = size.ahead_bytes});
    return {end.records - start_, end.bytes - start_};
  }

  replica::TestReplica primary_{kSegmentBytes};
  const Lsn start_ = primary_.log().end();
  Lsn by_value_from_;
  UnsentFinder unsent_;
  WholeLines lines_;
};

TEST_F(WholeLinesTest, RecordLeavesWhenALaterOneFillsItsLine) {
  Append(160);
  EXPECT_EQ(EndOf(0), End(0, 0));
  Append(160);
  EXPECT_EQ(EndOf(0), End(160, 256));
  Append(192);
  EXPECT_EQ(EndOf(160), End(512, 512));
}

TEST_F(WholeLinesTest, LaterRecordsOfTheLineDoNotProlongTheWait) {
  Append(64);
  EXPECT_EQ(EndOf(0), End(0, 0));
  Append(64);
  EXPECT_EQ(EndOf(0, kWaitNs - 1), End(0, 0));
  EXPECT_EQ(lines_.due_ns(), kWaitNs);
  EXPECT_EQ(EndOf(0, kWaitNs), End(128, 128));
}

TEST_F(WholeLinesTest, NothingIsHeldWithoutAWaitOrIfItGoesByMetadata) {
  Append(304);
  EXPECT_EQ(EndOf(0, 0, /*wait_ns=*/0), End(304, 304));
  by_value_from_ = primary_.log().end();
  EXPECT_EQ(EndOf(0), End(304, 304));
}

TEST_F(WholeLinesTest, PadOfASegmentEndsAtAWholeLine) {
  const uint64_t begin = kSegmentBytes - 64;
  Append(begin);
  Append(160);
  EXPECT_EQ(EndOf(begin), End(kSegmentBytes, kSegmentBytes));
  Append(160);
  EXPECT_EQ(EndOf(kSegmentBytes),
            End(kSegmentBytes + 160, kSegmentBytes + 256));
}

TEST_F(WholeLinesTest, LongRoundEndsAfterTheRecordThatReachesTheBound) {
  for (int i = 0; i < 5; ++i) Append(40'000);
  by_value_from_ = primary_.log().end();
  EXPECT_EQ(EndOf(0), End(80'000, 80'000));
  EXPECT_EQ(lines_.due_ns(), 0);
  EXPECT_EQ(EndOf(120'000), End(200'000, 200'000));
}

TEST_F(WholeLinesTest, AdviceIsClampedToWholeRecordsAndSmallValues) {
  for (int i = 0; i < 3; ++i) Append(160);
  const auto clamp = [&](uint64_t round_bytes, uint64_t ahead_bytes) {
    const RoundEnd end =
        ClampRound(primary_.log(), start_, by_value_from_,
                   {.round_bytes = round_bytes, .ahead_bytes = ahead_bytes});
    return End(end.records - start_, end.bytes - start_);
  };
  EXPECT_EQ(clamp(0, 64), End(0, 0));
  EXPECT_EQ(clamp(1, 13), End(160, 168));
  EXPECT_EQ(clamp(161, UINT64_MAX), End(320, 472));
  EXPECT_EQ(clamp(321, 64), End(480, 480));
  by_value_from_ = start_ + 320;
  EXPECT_EQ(clamp(1, 64), End(160, 160));
}

}  // namespace
}  // namespace whale::primary::whole_lines_test
