// Requests arrive in pieces, are wrong, or are too large.
#include "gateway/protocol/request_parser.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"

namespace whale::gateway::request_parser_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using Result = RequestParser::Result;
using Words = std::vector<std::string>;

// All requests in `bytes`, which arrive in pieces of this size.
std::vector<Words> ParseAll(RequestParser& parser, std::string_view bytes,
                            size_t piece_bytes) {
  std::vector<Words> requests;
  while (!bytes.empty()) {
    parser.Append(bytes.substr(0, piece_bytes));
    bytes.remove_prefix(std::min(piece_bytes, bytes.size()));
    while (true) {
      const Result result = parser.Next();
      if (result == Result::kIncomplete) break;
      if (result == Result::kBroken) return requests;
      Words& words = requests.emplace_back();
      if (result == Result::kTooLarge) words.emplace_back("too large");
      words.insert(words.end(), parser.arguments().begin(),
                   parser.arguments().end());
    }
  }
  return requests;
}

TEST(RequestParserTest, RequestsAreTheSameInAnyPieces) {
  const std::string bytes =
      std::string("*2\r\n$3\r\nGET\r\n$5\r\na\r\n\0b\r\n", 24) +
      "*-1\r\n\r\n*0\r\nSET  k \"a b\\x41\\n\" 'it\\'s'\r\n"
      "*1\r\n$0\r\n\r\nPING\n";
  for (size_t piece = 1; piece <= bytes.size(); ++piece) {
    RequestParser parser;
    EXPECT_THAT(ParseAll(parser, bytes, piece),
                ElementsAre(Words{"GET", std::string("a\r\n\0b", 5)},
                            Words{"SET", "k", "a bA\n", "it's"}, Words{""},
                            Words{"PING"}))
        << piece;
  }
}

TEST(RequestParserTest, MistakesAreNamedAsRedisDoes) {
  const struct {
    std::string bytes;
    const char* error;
  } cases[] = {
      {"*3000000000\r\n", "invalid multibulk length"},
      {"*x\r\n", "invalid multibulk length"},
      {"*1\r\nfoo\r\n", "expected '$', got 'f'"},
      {"*1\r\n$-10\r\n", "invalid bulk length"},
      {"*1\r\n$2000000000\r\n", "invalid bulk length"},
      {"*1\r\n$1x\r\n", "invalid bulk length"},
      {"set \"\"\"k\"\"\" v\r\n", "unbalanced quotes in request"},
      {"get \"k\r\n", "unbalanced quotes in request"},
      {std::string(kMaxLineBytes, 'x'), "too big inline request"},
      {"*" + std::string(kMaxLineBytes, '1'), "too big mbulk count string"},
      {"*1\r\n$" + std::string(kMaxLineBytes, '1'),
       "too big bulk count string"},
  };
  for (const auto& c : cases) {
    RequestParser parser;
    EXPECT_THAT(ParseAll(parser, c.bytes, 1000), SizeIs(0));
    EXPECT_EQ(parser.error(), c.error);
    // Nothing is believed afterwards.
    parser.Append("PING\r\n");
    EXPECT_EQ(parser.Next(), Result::kBroken);
  }
}

TEST(RequestParserTest, LargeRequestIsSkippedWithoutKeepingIt) {
  RequestParser parser;
  parser.set_max_request_bytes(100'000);
  const std::string large(5'000'000, 'x');
  const std::string bytes =
      absl::StrCat("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$", large.size(), "\r\n",
                   large, "\r\n*1\r\n$4\r\nPING\r\n");
  EXPECT_THAT(ParseAll(parser, bytes, 10'000),
              ElementsAre(Words{"too large"}, Words{"PING"}));
  EXPECT_LT(parser.buffer_bytes(), 100'000u);
}

TEST(RequestParserTest, MillionArgumentsAreSkipped) {
  RequestParser parser;
  parser.set_max_request_bytes(100'000);
  std::string bytes = "*1000000\r\n";
  for (int i = 0; i < 1'000'000; ++i) bytes += "$1\r\nx\r\n";
  bytes += "PING\r\n";
  EXPECT_THAT(ParseAll(parser, bytes, 10'000),
              ElementsAre(Words{"too large"}, Words{"PING"}));
  EXPECT_LT(parser.buffer_bytes(), 100'000u);
}

TEST(RequestParserTest, BufferOfALongRequestIsGivenBack) {
  RequestParser parser;
  const std::string value(4'000'000, 'v');
  const std::string bytes =
      absl::StrCat("*2\r\n$3\r\nGET\r\n$", value.size(), "\r\n", value, "\r\n");
  EXPECT_THAT(ParseAll(parser, bytes, 50'000),
              ElementsAre(Words{"GET", value}));
  EXPECT_EQ(parser.Next(), Result::kIncomplete);
  EXPECT_LT(parser.buffer_bytes(), 100'000u);
}

TEST(RequestParserMemoryTest, LongStringTakesItsSizeOnlyWhileItIsNeeded) {
  constexpr size_t kBytes = 4 << 20;
  RequestParser parser;
  parser.Append("*1\r\n$4194304\r\n");
  ASSERT_EQ(parser.Next(), RequestParser::Result::kIncomplete);
  parser.Append(std::string(100'000, 'v'));
  EXPECT_LT(parser.buffer_bytes(), 200'000U);
  parser.Append(std::string(kBytes - 100'000, 'v') + "\r\n*1\r\n$4\r\nPI");
  EXPECT_LT(parser.buffer_bytes(), kBytes + 10'000);
  ASSERT_EQ(parser.Next(), RequestParser::Result::kRequest);
  ASSERT_EQ(parser.Next(), RequestParser::Result::kIncomplete);
  parser.Shrink();
  EXPECT_LT(parser.buffer_bytes(), 20'000U);
  parser.Append("NG\r\n");
  ASSERT_EQ(parser.Next(), RequestParser::Result::kRequest);
  EXPECT_EQ(parser.arguments().front(), "PING");
}

}  // namespace
}  // namespace whale::gateway::request_parser_test
