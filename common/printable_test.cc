#include "common/printable.h"

#include <string>

#include "common/prng.h"
#include "gtest/gtest.h"

namespace whale::printable_test {
namespace {

TEST(PrintableTest, TextStaysAsItIs) {
  const std::string text = "Grüße\t世界 🐋 C:\\new\n";
  EXPECT_EQ(Printable(text), text);
  EXPECT_EQ(PrintableLine("a\tb\n"), "a\\tb\\n");
}

TEST(PrintableTest, ControlsAndBrokenUtf8AreEscaped) {
  EXPECT_EQ(Printable("\x1b]0;t\a\r"), "\\x1b]0;t\\x07\\x0d");
  EXPECT_EQ(Printable(std::string(1, '\0')), "\\x00");
  // CSI as one byte, in UTF-8, and in an overlong form.
  EXPECT_EQ(Printable("\x9b|\xc2\x9b|\xe0\x82\x9b"),
            "\\x9b|\\u009b|\\xe0\\x82\\x9b");
  EXPECT_EQ(Printable("\x7f\xe2\x80\xa8\xed\xa0\x80\xc3"),
            "\\u007f\\u2028\\xed\\xa0\\x80\\xc3");
}

TEST(PrintableTest, AnyBytesBecomeOnePrintableLine) {
  Prng prng(1);
  for (int i = 0; i < 2000; ++i) {
    std::string bytes(8, '\0');
    for (char& c : bytes) c = static_cast<char>(prng.Next());
    const std::string line = PrintableLine(bytes);
    EXPECT_EQ(PrintableLine(line), line);
    for (const char c : line) EXPECT_GE(static_cast<unsigned char>(c), 0x20);
  }
}

TEST(PrintableTest, LongTextKeepsBothEnds) {
  EXPECT_EQ(Abridged("abcd", 4), "abcd");
  EXPECT_EQ(Abridged("abcdefg", 4), "ab[3 more bytes]fg");
  EXPECT_LT(QuotedInput(std::string(1 << 20, '\x1b')).size(), 1000U);
}

}  // namespace
}  // namespace whale::printable_test
