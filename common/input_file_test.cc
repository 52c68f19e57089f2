// Decoding of text. files_test.cc tests the reading of files.
#include "common/input_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

#include "common/units.h"

namespace whale::input_file_test {
namespace {

using testing::HasSubstr;

std::string Utf16File(std::u16string_view text, bool is_big_endian = false) {
  std::string bytes;
  for (const char16_t unit : u"\uFEFF" + std::u16string(text)) {
    const auto high = static_cast<char>(unit / 256);
    const auto low = static_cast<char>(unit % 256);
    bytes += is_big_endian ? high : low;
    bytes += is_big_endian ? low : high;
  }
  return bytes;
}

// Returns the text or the error. Each read has at most `piece_bytes`.
std::string Decoded(std::string_view bytes, size_t piece_bytes) {
  const ByteSource source = DecodeText([&](char* to, size_t max_bytes) {
    const size_t count = bytes.copy(to, std::min(max_bytes, piece_bytes));
    bytes.remove_prefix(count);
    return count;
  });
  std::string text;
  std::string piece(piece_bytes, ' ');
  while (true) {
    const auto got = source(piece.data(), piece.size());
    if (!got.ok()) return std::string(got.status().message());
    if (*got == 0) return text;
    text.append(piece, 0, *got);
  }
}

TEST(DecodeTextTest, EachEncodingGivesUtf8WhereverThePiecesEnd) {
  const std::u16string text = u"k\u00F6\t\u20AC\U0001F40B\r\n\U0001F40B";
  const std::string utf8 = "k\u00F6\t\u20AC\U0001F40B\r\n\U0001F40B";
  for (const std::string& file : {utf8, "\xEF\xBB\xBF" + utf8, Utf16File(text),
                                  Utf16File(text, /*is_big_endian=*/true)}) {
    for (size_t piece_bytes = 1; piece_bytes <= file.size(); ++piece_bytes) {
      EXPECT_EQ(Decoded(file, piece_bytes), utf8) << piece_bytes;
    }
  }
  EXPECT_EQ(Decoded(Utf16File(u""), 1), "");
}

TEST(DecodeTextTest, BytesWithoutAMarkPassUnchanged) {
  for (const char* bytes : {"", "\xFF", "\xEF\xBB", "K\xF6ln", "\n\xFF\xFEx"}) {
    EXPECT_EQ(Decoded(bytes, 1), bytes);
    EXPECT_FALSE(BeginsWithByteOrderMark(bytes));
  }
}

TEST(DecodeTextTest, MalformedUtf16IsRefusedWithItsLine) {
  const std::u16string lines = u"a\nb\n";
  for (const std::string& file :
       {Utf16File(lines) + "c", Utf16File(lines + char16_t{0xD83D}),
        Utf16File(lines + char16_t{0xD83D} + u"c\n"),
        Utf16File(lines + char16_t{0xDC0B} + u"\n")}) {
    for (const size_t piece_bytes : {1, 100}) {
      EXPECT_THAT(Decoded(file, piece_bytes),
                  HasSubstr("line 3 is not valid UTF-16"));
    }
  }
  EXPECT_THAT(Decoded({"\xFF\xFE\0\0k\0\0\0", 8}, 1), HasSubstr("UTF-32"));
}

TEST(DecodeTextTest, EndlessSourceIsReadOnlyAsFarAsItIsNeeded) {
  size_t read_bytes = 0;
  const ByteSource source = DecodeText([&](char* to, size_t max_bytes) {
    for (size_t i = 0; i < max_bytes; ++i, ++read_bytes) {
      to[i] = (read_bytes < 2 ? "\xFF\xFE" : "a")[read_bytes % 2];
    }
    return max_bytes;
  });
  std::string piece(kKiB, ' ');
  for (size_t text_bytes = 0; text_bytes < kMiB;) {
    const size_t got = source(piece.data(), piece.size()).value();
    ASSERT_EQ(piece.substr(0, got), std::string(got, 'a'));
    text_bytes += got;
    ASSERT_LE(read_bytes, 2 * text_bytes + 128 * kKiB);
  }
}

std::string WhyNoSecretFile(const std::string& path) {
  return std::string(CheckSecretPath("--option", path).message());
}

TEST(SecretPathTest, MistypedPathIsShownIfItEndsInAnExtension) {
  for (const char* path : {"/etc/wahle/key.pem", "/etc/wahle/key.pme",
                           "app.token", "./app.tokne"}) {
    EXPECT_EQ(WhyNoSecretFile(path), std::string("cannot read --option ") +
                                         path + ": No such file or directory");
  }
  for (const char* secret :
       {"/k8Qw/2Zr7+Lw0=", "/etc/k8Qw", "k8Qw.horse",
        "k8Qw.eyJz.SflKxwRJSMeKKF", "user:k8Qw@host.txt", "k8Qw\nkey.pem"}) {
    EXPECT_THAT(WhyNoSecretFile(secret), testing::Not(HasSubstr("k8Qw")));
  }
}

TEST(SecretPathTest, ErrorSaysWhereTheValueCameFrom) {
  NoteOrigin("forgotten.token", "WHALE_TOKEN_FILE");
  EXPECT_THAT(WhyNoSecretFile("forgotten.token"),
              HasSubstr("forgotten.token (from WHALE_TOKEN_FILE): "));
}

}  // namespace
}  // namespace whale::input_file_test
