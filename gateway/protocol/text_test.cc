// Numbers, bulk strings and patterns.
#include <gtest/gtest.h>

#include <string>

#include "gateway/protocol/glob.h"
#include "gateway/protocol/numbers.h"
#include "gateway/protocol/reply.h"

namespace whale::gateway::text_test {
namespace {

TEST(ReplyTest, BulkStringBeginsWithItsLength) {
  for (size_t length = 0; length <= 1100; ++length) {
    const std::string value(length, 'v');
    Reply reply;
    reply.Bulk(value);
    ASSERT_EQ(reply.text(),
              "$" + std::to_string(length) + "\r\n" + value + "\r\n");
  }
}

TEST(NumbersTest, OnlyWhatIsWrittenTheSameIsAnInteger) {
  EXPECT_EQ(ParseInteger("0"), 0);
  EXPECT_EQ(ParseInteger("-17"), -17);
  EXPECT_EQ(ParseInteger("9223372036854775807"), INT64_MAX);
  EXPECT_EQ(ParseInteger("-9223372036854775808"), INT64_MIN);
  for (const char* text : {"", "-", " 1", "1 ", "+1", "01", "-0", "-01", "1.0",
                           "0x1", "9223372036854775808"}) {
    EXPECT_EQ(ParseInteger(text), std::nullopt) << text;
  }
}

TEST(NumbersTest, FloatsAreShort) {
  EXPECT_EQ(FormatFloat(*ParseFloat("1.50")), "1.5");
  EXPECT_EQ(FormatFloat(*ParseFloat("5e3")), "5000");
  EXPECT_EQ(FormatFloat(*ParseFloat("-0.0")), "0");
  for (const char* text : {"", " 1", "1 ", "nan", "one"}) {
    EXPECT_FALSE(ParseFloat(text)) << text;
  }
  EXPECT_FALSE(ParseFloat(std::string("1\0", 2)));
}

TEST(GlobTest, Patterns) {
  const struct {
    const char* pattern;
    const char* text;
    bool matches;
  } cases[] = {
      {"", "", true},
      {"", "a", false},
      {"*", "", true},
      {"*", "anything", true},
      {"a*c", "abbbc", true},
      {"a*c", "abbb", false},
      {"*ab*ab", "abxab", true},
      {"*ab*ab", "ab", false},
      {"h?llo", "hallo", true},
      {"h?llo", "hllo", false},
      {"h[ae]llo", "hello", true},
      {"h[^e]llo", "hello", false},
      {"h[a-e]llo", "hcllo", true},
      {"h[e-a]llo", "hcllo", true},
      {"\\*", "*", true},
      {"\\*", "a", false},
      {"[\\]]", "]", true},
      {"[a", "a", true},
      {"a\\", "a\\", true},
      {"key:*:[0-9]", "key:a:b:7", true},
  };
  for (const auto& c : cases) {
    EXPECT_EQ(MatchesGlob(c.pattern, c.text), c.matches)
        << c.pattern << " and " << c.text;
  }
}

TEST(GlobTest, HostilePatternTakesNoLongTime) {
  std::string pattern, text(2'000, 'a');
  for (int i = 0; i < 1'000; ++i) pattern += "a*";
  EXPECT_FALSE(MatchesGlob(pattern + "b", text));
}

TEST(GlobTest, LongPatternsMatchAcrossTheWordsOfTheMask) {
  for (const size_t length : {63, 64, 65, 128, 4096}) {
    const std::string text = std::string(length - 1, 'a') + "b";
    EXPECT_TRUE(MatchesGlob(text, text)) << length;
    EXPECT_TRUE(MatchesGlob("*" + text + "*", text)) << length;
    EXPECT_TRUE(MatchesGlob("*" + text.substr(9), text)) << length;
    EXPECT_FALSE(MatchesGlob(text.substr(1), text)) << length;
    EXPECT_FALSE(MatchesGlob("?" + text, text)) << length;
  }
  // The set is read once, and not for each byte of each key.
  const Glob glob("*[" + std::string(1'000'000, 'b') + "]");
  for (int i = 0; i < 100; ++i) {
    EXPECT_FALSE(glob.Matches(std::string(4096, 'a')));
  }
  EXPECT_TRUE(glob.Matches("ab"));
}

}  // namespace
}  // namespace whale::gateway::text_test
