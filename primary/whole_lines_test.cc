#include "primary/whole_lines.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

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
    const RoundEnd end = lines_.EndOf(primary_.log(), start_ + begin,
                                      by_value_from_, wait_ns, now_ns);
    return {end.records - start_, end.bytes - start_};
  }

  replica::TestReplica primary_{kSegmentBytes};
  const Lsn start_ = primary_.log().end();
  Lsn by_value_from_;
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

}  // namespace
}  // namespace whale::primary::whole_lines_test
