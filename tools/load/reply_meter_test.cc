#include "tools/load/reply_meter.h"

#include <gtest/gtest.h>

#include <string>

namespace whale::tools::reply_meter_test {
namespace {

TEST(ReplyMeterTest, FindsTheEndWhereverTheBytesAreSplit) {
  const std::string reply =
      "*6\r\n*2\r\n$6\r\n\r\n*9\r\n\r\n$0\r\n\r\n:12\r\n$-1\r\n*0\r\n"
      "-ERR a text that is longer than a length\r\n$1\r\nx\r\n";
  for (size_t split = 0; split < reply.size(); ++split) {
    ReplyMeter meter;
    EXPECT_EQ(meter.Take(reply.substr(0, split)), split);
    ASSERT_FALSE(meter.is_complete());
    EXPECT_EQ(meter.Take(reply.substr(split) + "+OK\r\n"),
              reply.size() - split);
    EXPECT_TRUE(meter.is_complete());
    EXPECT_EQ(meter.string_bytes(), 7);
  }
}

TEST(ReplyMeterTest, KnowsALengthBeforeItsString) {
  ReplyMeter meter;
  meter.Take("$500000000\r\n");
  EXPECT_EQ(meter.string_bytes(), 500'000'000);
  EXPECT_FALSE(ReplyMeter().Take("$many\r\n"));
}

}  // namespace
}  // namespace whale::tools::reply_meter_test
