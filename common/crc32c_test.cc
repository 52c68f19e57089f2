#include "common/crc32c.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <array>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "common/crc32c_inline.h"
#include "common/prng.h"

namespace whale::crc32c_test {
namespace {

uint32_t Crc(std::string_view text) {
  return ExtendCrc32c(0, text.data(), text.size());
}

std::vector<uint8_t> RandomBytes(Prng& prng, size_t size) {
  std::vector<uint8_t> bytes(size);
  for (uint8_t& byte : bytes) byte = static_cast<uint8_t>(prng.Next());
  return bytes;
}

// RFC 3720, B.4, and the check value of the CRC catalogues.
TEST(Crc32cTest, KnownValues) {
  EXPECT_EQ(Crc(""), 0u);
  EXPECT_EQ(Crc("123456789"), 0xe3069283u);
  EXPECT_EQ(Crc(std::string(32, '\0')), 0x8a9136aau);
  EXPECT_EQ(Crc(std::string(32, '\xff')), 0x62a8ab43u);
  std::string ascending(32, '\0'), descending(32, '\0');
  for (int i = 0; i < 32; ++i) {
    ascending[i] = static_cast<char>(i);
    descending[i] = static_cast<char>(31 - i);
  }
  EXPECT_EQ(Crc(ascending), 0x46dd794eu);
  EXPECT_EQ(Crc(descending), 0x113fdb5cu);
}

TEST(Crc32cTest, ProcessorAgreesWithTable) {
  Prng prng(1);
  const auto bytes = RandomBytes(prng, 5000);
  for (size_t length = 0; length < 300; ++length) {
    const size_t at = prng.Below(16);
    const auto start = static_cast<uint32_t>(prng.Next());
    ASSERT_EQ(ExtendCrc32c(start, &bytes[at], length),
              ExtendCrc32cPortable(start, &bytes[at], length))
        << length;
  }
}

TEST(Crc32cTest, InlineVersionsAgreeWithTable) {
  Prng prng(2);
  const auto bytes = RandomBytes(prng, 400);
  for (size_t length = 0; length < 300; ++length) {
    const uint8_t* from = &bytes[prng.Below(16)];
    const auto start = static_cast<uint32_t>(prng.Next());
    const uint32_t expected = ExtendCrc32cPortable(start, from, length);
    ASSERT_EQ(InlineExtendCrc32c(start, from, length), expected) << length;
    std::vector<uint8_t> copy(length + 1, 0xee);
    ASSERT_EQ(InlineCopyAndExtendCrc32c(start, copy.data(), from, length),
              expected);
    ASSERT_EQ(std::memcmp(copy.data(), from, length), 0) << length;
    ASSERT_EQ(copy[length], 0xee);
  }
}

// Long data is taken in several stretches side by side, and what is left after
// them one after the other.
TEST(Crc32cTest, ProcessorAgreesWithTableOnLongData) {
  Prng prng(5);
  const auto bytes = RandomBytes(prng, 50'000);
  for (int i = 0; i < 300; ++i) {
    const size_t at = prng.Below(16);
    const size_t length = prng.Below(bytes.size() - at);
    const auto start = static_cast<uint32_t>(prng.Next());
    const uint32_t expected = ExtendCrc32cPortable(start, &bytes[at], length);
    ASSERT_EQ(ExtendCrc32c(start, &bytes[at], length), expected) << length;
    std::vector<uint8_t> copy(length + 1);
    ASSERT_EQ(CopyAndExtendCrc32c(start, copy.data(), &bytes[at], length),
              expected);
    ASSERT_EQ(std::memcmp(copy.data(), &bytes[at], length), 0);
    ASSERT_EQ(copy[length], 0) << "wrote behind its end";
  }
}

// The loops for long data fetch memory ahead. Each length takes the loop that
// the processor has for it.
TEST(Crc32cTest, DataMayEndAtTheEndOfItsMapping) {
  constexpr size_t kBytes = 64 << 10;
  void* const mapping = mmap(nullptr, 4 * kBytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  ASSERT_NE(mapping, MAP_FAILED);
  uint8_t* const from_end = static_cast<uint8_t*>(mapping) + kBytes;
  uint8_t* const to_end = from_end + 2 * kBytes;
  ASSERT_EQ(mprotect(from_end, kBytes, PROT_NONE), 0);
  ASSERT_EQ(mprotect(to_end, kBytes, PROT_NONE), 0);
  Prng prng(6);
  std::memcpy(mapping, RandomBytes(prng, kBytes).data(), kBytes);
  for (size_t length = 200; length < kBytes; length += 1 + length / 16) {
    const uint8_t* const from = from_end - length;
    const uint32_t expected = ExtendCrc32cPortable(0, from, length);
    ASSERT_EQ(ExtendCrc32c(0, from, length), expected) << length;
    ASSERT_EQ(CopyAndExtendCrc32c(0, to_end - length, from, length), expected)
        << length;
    ASSERT_EQ(std::memcmp(to_end - length, from, length), 0) << length;
  }
  munmap(mapping, 4 * kBytes);
}

TEST(Crc32cTest, CallsCanBeChained) {
  Prng prng(2);
  const auto bytes = RandomBytes(prng, 1000);
  const uint32_t whole = ExtendCrc32c(0, bytes.data(), bytes.size());
  for (size_t cut = 0; cut <= bytes.size(); ++cut) {
    ASSERT_EQ(ExtendCrc32c(ExtendCrc32c(0, bytes.data(), cut),
                           bytes.data() + cut, bytes.size() - cut),
              whole);
  }
}

TEST(Crc32cTest, CopyingGivesCopyAndChecksum) {
  Prng prng(3);
  const auto bytes = RandomBytes(prng, 400);
  for (size_t length = 0; length < 300; ++length) {
    const size_t from = prng.Below(16), to = prng.Below(16);
    std::array<uint8_t, 400> copy{};
    const uint32_t crc =
        CopyAndExtendCrc32c(77, &copy[to], &bytes[from], length);
    ASSERT_EQ(crc, ExtendCrc32c(77, &bytes[from], length));
    ASSERT_EQ(std::memcmp(&copy[to], &bytes[from], length), 0);
    ASSERT_EQ(copy[to + length], 0) << "wrote behind its end";
    ASSERT_EQ(to == 0 ? 0 : copy[to - 1], 0);
  }
}

TEST(Crc32cTest, EveryFlippedBitChangesIt) {
  Prng prng(4);
  auto bytes = RandomBytes(prng, 100);
  const uint32_t whole = ExtendCrc32c(0, bytes.data(), bytes.size());
  for (size_t bit = 0; bit < bytes.size() * 8; ++bit) {
    bytes[bit / 8] ^= static_cast<uint8_t>(1 << bit % 8);
    ASSERT_NE(ExtendCrc32c(0, bytes.data(), bytes.size()), whole);
    bytes[bit / 8] ^= static_cast<uint8_t>(1 << bit % 8);
  }
}

}  // namespace
}  // namespace whale::crc32c_test
