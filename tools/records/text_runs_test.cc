// The readers and writers pass over runs of bytes, in blocks and buffers that
// may end anywhere. These tests put special bytes at all such borders.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "common/printable.h"
#include "common/prng.h"
#include "common/units.h"
#include "tools/records/byte_runs.h"
#include "tools/records/format_record.h"
#include "tools/records/records.h"
#include "tools/records/utf8.h"

namespace whale::tools::text_runs_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

constexpr std::string_view kSpecials[] = {
    "\"", "\\",   "\\\\", "\t",      "\n", "\r", ",",
    ";",  "=",    " ",    "'",       "{",  "}",  "]",
    "/",  "\x01", "\x7f", {"\0", 1}, "ä",  "🐋",  "\xe2\x80\xa8"};

// Valid UTF-8, with special bytes that are either close together or far apart.
std::string RandomText(Prng& prng) {
  const uint64_t max_run = prng.Chance(0.5) ? 2 : 70;
  const uint64_t kinds = 1 + prng.Below(std::size(kSpecials));
  std::string text;
  for (uint64_t left = prng.Below(40); left > 0; --left) {
    text.append(prng.Below(max_run), "ntu0"[prng.Below(4)]);
    text += kSpecials[prng.Below(kinds)];
  }
  return text.append(prng.Below(max_run), 'x');
}

// Reads `text` as from a pipe that gives 1 to `max_piece` bytes at a time.
absl::StatusOr<std::vector<KeyValue>> ReadInPieces(RecordFormat format,
                                                   const std::string& text,
                                                   uint64_t max_piece = kMiB) {
  const auto reader = OpenRecordReader(
      {.format = format}, [source = BytesOf(text), prng = Prng(text.size()),
                           max_piece](char* to, size_t max_bytes) mutable {
        return source(to, std::min(max_bytes, 1 + prng.Below(max_piece)));
      });
  if (!reader.ok()) return reader.status();
  std::vector<KeyValue> records;
  while (true) {
    auto record = (*reader)->Next();
    if (!record.ok()) return record.status();
    if (!record->has_value()) return records;
    records.push_back(record->value_or(KeyValue()));
  }
}

std::string ErrorOfJson(const std::string& text) {
  return std::string(
      ReadInPieces(RecordFormat::kJson, text).status().message());
}

TEST(TextRuns, FirstSpecialByteIsFoundAtEachPosition) {
  const auto is_control = [](auto at) { return at[0] < ' '; };
  for (size_t size = 0; size < 50; ++size) {
    std::string text(size, '\xff');
    EXPECT_EQ(OrdinaryBytes(text, is_control), size);
    for (size_t at = size; at-- > 0;) {
      text[at] = '\x1f';
      EXPECT_EQ(OrdinaryBytes(text, is_control), at);
    }
  }
}

TEST(TextRuns, BytesThatAreNotUtf8AreFoundAtEachPosition) {
  for (size_t at = 0; at < 140; ++at) {
    // Cut off, overlong, a surrogate, and beyond Unicode.
    for (const char* wrong :
         {"\xc3", "\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80"}) {
      const std::string bytes = std::string(at, 'x') + "🐋" + wrong;
      EXPECT_FALSE(IsUtf8(bytes)) << at;
      EXPECT_TRUE(IsUtf8(PrintableLine(bytes))) << at;
    }
  }
}

TEST(TextRuns, WritersAgreeWithPlainOnes) {
  Prng prng(1);
  for (int i = 0; i < 500; ++i) {
    const std::string value = "v" + RandomText(prng);
    const nlohmann::ordered_json json = {
        {"key", "k"}, {"value", value}, {"ttl_ms", 7}};
    ASSERT_EQ(FormatRecord(RecordFormat::kJson, "k", value, 7),
              json.dump() + "\n");
    ASSERT_EQ(EscapeField(value), absl::StrReplaceAll(value, {{"\t", "\\t"},
                                                              {"\n", "\\n"},
                                                              {"\r", "\\r"},
                                                              {"\\", "\\\\"}}));
    ASSERT_EQ(
        FormatRecord(RecordFormat::kCsv, "k", value, 7),
        absl::StrCat("\"k\",\"", absl::StrReplaceAll(value, {{"\"", "\"\""}}),
                     "\",7\n"));
  }
}

TEST(TextRuns, SpreadsheetsGetBase64ForAnUnsafeByteAnywhere) {
  const auto is_base64 = [](const std::string& value) {
    return !FormatRecord(RecordFormat::kSpreadsheet, "k", value)
                .ends_with(",,,\n");
  };
  for (size_t at = 0; at < 40; ++at) {
    const std::string before(at, 'x'), after(40 - at, 'x');
    for (const char* unsafe :
         {";=", "\t \"+", "\n;@", "\r", "\x7f", "ä\xc3", "ä\xe2\x80\xae"}) {
      EXPECT_TRUE(is_base64(absl::StrCat(before, unsafe, after))) << at;
    }
    for (const char* safe : {";x=", "\t\n", "x-", "ä🐋", ";"}) {
      EXPECT_FALSE(is_base64(absl::StrCat(before, safe, after))) << at;
    }
  }
}

TEST(TextRuns, RecordsComeBackWhereverTheReadsEnd) {
  Prng prng(2);
  std::vector<KeyValue> records(300);
  for (KeyValue& record : records) {
    record = {"k" + RandomText(prng),
              RandomText(prng) + (prng.Chance(0.1) ? "\xff" : ""),
              prng.Below(3)};
  }
  for (const RecordFormat format :
       {RecordFormat::kTsv, RecordFormat::kJson, RecordFormat::kCsv,
        RecordFormat::kSpreadsheet}) {
    std::string text(FileBeginning(format, records[0].key));
    for (const KeyValue& record : records) {
      AppendRecord(format, record.key, record.value, record.lifetime_ms,
                   /*typed=*/false, &text);
    }
    for (const uint64_t max_piece : {40, 1000, 100'000}) {
      const auto read = ReadInPieces(format, text, max_piece);
      ASSERT_TRUE(read.ok()) << read.status();
      EXPECT_TRUE(*read == records) << max_piece;
    }
  }
}

TEST(TextRuns, WrongEscapeOfTsvIsFoundAtEachPosition) {
  for (size_t at = 0; at < 70; ++at) {
    const std::string before = "\\n" + std::string(at, 'x');
    EXPECT_FALSE(UnescapeField(before + "\\").ok()) << at;
    EXPECT_FALSE(UnescapeField(before + "\\x\\n").ok()) << at;
    EXPECT_EQ(UnescapeField(before + "\\\\t").value_or(""),
              "\n" + std::string(at, 'x') + "\\t");
  }
}

// simdjson itself passes over much of what it is not asked for.
TEST(TextRuns, DamagedJsonLoadsOnlyIfAnotherParserTakesIt) {
  const std::string intact =
      R"({"key":"k\\","x":[true,null,-1.5e3,{"y":"\u00e4\""},[],false,10],)"
      R"("value":"a run of more than sixteen bytes\n\ud83d\udc0b"})";
  constexpr std::string_view kBytes = "\"\\{}[]:,-+.0e ux\t\xc3";
  Prng prng(3);
  int loaded = 0;
  for (int i = 0; i < 2000; ++i) {
    std::string object = intact;
    object.replace(1 + prng.Below(object.size() - 2), prng.Below(2),
                   prng.Below(2), kBytes[prng.Below(kBytes.size())]);
    const auto json = nlohmann::json::parse(object, nullptr, false);
    const auto read = ReadInPieces(RecordFormat::kJson, "\n\r\n" + object);
    if (json.contains("key") && json.contains("value")) {
      ASSERT_TRUE(read.ok()) << Printable(object) << read.status();
      ASSERT_THAT(*read, ElementsAre(KeyValue{json["key"], json["value"]}));
      ++loaded;
    } else {
      ASSERT_THAT(std::string(read.status().message()), StartsWith("line 3: "))
          << Printable(object);
    }
  }
  EXPECT_GT(loaded, 500);
  EXPECT_LT(loaded, 1500);
}

TEST(TextRuns, JsonTakesNumbersBeyond64BitsAndRepeatedNames) {
  const auto read = ReadInPieces(
      RecordFormat::kJson,
      R"({"id":123456789012345678901234567890,"key":"a","k\u0065y":"b",)"
      R"("value":"v","ttl_ms":18446744073709551615})");
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_THAT(*read, ElementsAre(KeyValue{"b", "v", UINT64_MAX}));
}

TEST(TextRuns, LongJsonStringsGetTheErrorsOfShortOnes) {
  for (const size_t size : {10, 200'000}) {
    const std::string begin =
        "\n{\"key\":\"k\",\"value\":\"" + std::string(size, 'x');
    EXPECT_EQ(ErrorOfJson(begin + "\xe4\"}"),
              "line 2: not UTF-8; save the file as UTF-8");
    EXPECT_EQ(ErrorOfJson(begin + "\",\xe4}"),
              "line 2: not UTF-8; save the file as UTF-8");
    EXPECT_EQ(ErrorOfJson(begin + "\\q\"}"),
              "line 2: the object is not valid JSON");
    EXPECT_THAT(ErrorOfJson(begin + "\n\"}"),
                HasSubstr("line 2: a string is not closed"));
  }
  EXPECT_THAT(ErrorOfJson("{\"x\":\"" + std::string(6 * kMiB + 1, 'x') + "\"}"),
              HasSubstr("line 1: a string is longer than 6 MiB"));
}

}  // namespace
}  // namespace whale::tools::text_runs_test
