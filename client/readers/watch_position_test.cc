#include "client/readers/watch_position.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/match.h"

namespace whale::client::watch_position_test {
namespace {

// Programs have stored such texts. It must be read for ever.
constexpr char kFormat1[] =
    "w1.c2l4dGVlbiBieXRlcyBpZA.dXNlci4A_w.1.0~8388704~8388656~7~8388608~.2~"
    "1099511627776~~~~.39c8f171";

WatchPosition Sample() {
  return {.cluster_uuid = "sixteen bytes id",
          .prefix = std::string("user.\0\xff", 7),
          .with_reserved = true,
          .feeds = {{0, 8388704, RecordMark{8388656, 7}, RecordMark{8388608}},
                    {2, uint64_t{1} << 40}}};
}

TEST(WatchPositionTest, Format1IsReadAndWritten) {
  EXPECT_EQ(PositionText(Sample()), kFormat1);
  for (const std::string end : {"", "\n"}) {
    const auto parsed = ParsePosition(kFormat1 + end);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_TRUE(*parsed == Sample());
  }
}

TEST(WatchPositionTest, EachTruncationAndChangeIsRefused) {
  const std::string text = kFormat1;
  for (size_t at = 0; at < text.size(); ++at) {
    std::string changed = text;
    changed[at] ^= 1;
    for (const std::string& wrong : {text.substr(0, at), changed}) {
      EXPECT_TRUE(absl::IsInvalidArgument(ParsePosition(wrong).status()))
          << wrong;
    }
  }
}

TEST(WatchPositionTest, PlacesThatNoWatchHasAreRefused) {
  WatchPosition position = Sample();
  position.feeds[1].shard = 0;
  EXPECT_FALSE(ParsePosition(PositionText(position)).ok());
  position.feeds = {{.shard = 0, .lsn = 0}};
  EXPECT_FALSE(ParsePosition(PositionText(position)).ok());
  position.feeds.clear();
  EXPECT_FALSE(ParsePosition(PositionText(position)).ok());
}

TEST(WatchPositionTest, LaterFormatAsksForAnUpgrade) {
  EXPECT_TRUE(absl::StrContains(ParsePosition("w2.anything").status().message(),
                                "upgrade"));
}

}  // namespace
}  // namespace whale::client::watch_position_test
