// gateway/exec/elements_test.cc compares random edits with what clients
// compute.
#include "primary/elements/editor.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "primary/elements/selector.h"

namespace whale::primary::editor_test {
namespace {

using wire::Result;
using namespace std::string_literals;

TEST(Editor, ElementsKeepTheirPlacesUnlessTheyWereRemoved) {
  Editor editor;
  ASSERT_EQ(editor.Apply("hr\2\1x\1qp\3\1w\1W\1x\1X\1y\2YYn\1\1z\1Z",
                         "h\3\1x\1-\1y\1-\1z\1-"),
            Result::kOk);
  std::string value;
  for (const std::string_view part : editor.parts()) value += part;
  EXPECT_EQ(value, "h\4\1y\2YY\1z\1-\1w\1W\1x\1X");
  EXPECT_EQ(editor.reply(), "\1\2\0"s);
}

TEST(Editor, MalformedEditsAreInvalid) {
  for (const std::string& edits :
       {""s, "h"s, "xp\1\1m"s, "sp"s, "sp\0"s, "sp\2\1m"s, "sp\1\2m"s,
        "hp\1\1f"s, "s?\1\1m"s, "si\1\1m"s, "sp\x81\0\1m"s}) {
    EXPECT_EQ(Editor().Apply(edits, std::nullopt), Result::kInvalid) << edits;
  }
}

TEST(Editor, ValuesThatAreNoSuchCollectionAreLeftToClients) {
  for (const std::string& old :
       {""s, "s"s, "s\0"s, "x\1\1m"s, "s\2\1m"s, "s\1\1mx"s, "s\1\5m"s,
        "s\2\1m\1m"s, "s\xff\xff\xff\x7f"s}) {
    EXPECT_EQ(Editor().Apply("sr\1\1m", old), Result::kWrongType) << old;
    EXPECT_EQ(Selector().Select("\1m", old, 100), "") << old;
  }
  EXPECT_EQ(Editor().Apply("sr\1\1m", "h\1\1m\1v"), Result::kWrongType);
}

TEST(Editor, EachEditMustKeepTheLimits) {
  std::string set = "s\1";
  wire::AppendSized(std::string(kMaxValueBytes - 8, 'x'), &set);
  EXPECT_EQ(Editor().Apply("sp\1\1m", set), Result::kOk);
  EXPECT_EQ(Editor().Apply("sp\1\2mmr\1\2mm", set), Result::kTooLong);
  std::string edits = "h";
  for (int i = 0; i < 102; ++i) edits += "i\1\1n\2-1";
  EXPECT_EQ(Editor().Apply(edits, std::nullopt), Result::kOk);
  EXPECT_EQ(Editor().Apply(edits + "i\1\1n\2-1", std::nullopt),
            Result::kTooLong);
  EXPECT_EQ(
      Editor().Apply("sp\x81\x08" + std::string(1025, '\0'), std::nullopt),
      Result::kTooLong);
}

TEST(Selector, RepliesForTheFirstNamesThatFit) {
  const std::string hash = "h\2\1x\1X\1y\12YYYYYYYYYY";
  EXPECT_EQ(Selector().Select("\1q\1x\1y\1x", hash, 18), "h\2\23\0\1\1X"s);
  EXPECT_EQ(Selector().Select("\1q\1x\1y\1x", hash, 19),
            "h\2\23\0\1\1X\1\12YYYYYYYYYY"s);
  EXPECT_EQ(Selector().Select(std::string(1025, '\0'), hash, 99), std::nullopt);
}

}  // namespace
}  // namespace whale::primary::editor_test
