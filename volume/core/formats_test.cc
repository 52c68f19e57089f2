// Keys, heads, records and extents.
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"
#include "common/prng.h"
#include "common/reserved_keys.h"
#include "volume/core/extents.h"
#include "volume/core/head.h"
#include "volume/core/layout.h"
#include "volume/core/record.h"

namespace whale::volume::formats_test {
namespace {

// What a release has stored must open for ever.
TEST(VolumeFormats, StoredBytesDoNotChange) {
  const Layout layout{.name = "v"};
  const std::string prefix = "ff7768616c65ff93d18eb7e4a9c2f52f";
  EXPECT_EQ(absl::BytesToHexString(layout.HeadKey()), prefix + "766876");
  EXPECT_EQ(absl::BytesToHexString(layout.SlotKey(4096 + 258)),
            prefix + "7673010276");
  EXPECT_EQ(absl::BytesToHexString(layout.PageKey(7, 9)),
            prefix + "7670762f000000000000000700000009");
  EXPECT_EQ(
      absl::BytesToHexString(EncodeHead(
          {.generation = 5,
           .writer = 2,
           .folded = 3,
           .folded_generation = 4,
           .contents =
               Contents{.born = 6, .bytes = 7, .loss_mark = 8, .id = {9}}})),
      "0500000000000000"
      "0100000000000000"
      "0200000000000000"
      "0300000000000000"
      "0400000000000000"
      "0600000000000000"
      "0700000000000000"
      "0800000000000000"
      "09000000000000000000000000000000");
  RecordBuilder builder;
  builder.Add({.offset = 1, .bytes = 1, .data = "a"});
  builder.Add({.offset = 2, .bytes = 1, .data = "b"});
  builder.Add({.offset = 3, .bytes = 4});
  EXPECT_EQ(
      absl::BytesToHexString(builder.Finish(5, 6, RecordKind::kLast)->value),
      "0500000000000000"
      "0500000000000000"
      "0600000000000000"
      "0200000002000000"
      "6162"
      "0100000000000000"
      "0200000000000000"
      "0300000000000000"
      "0400000000000080");
  builder.Add({.offset = 3, .bytes = 4});
  const Link link{.previous = 7, .own = 8};
  EXPECT_EQ(absl::BytesToHexString(
                builder.Finish(5, 6, RecordKind::kLast, link)->value),
            "0500000000000000"
            "0500000000000000"
            "0600000000000000"
            "0200000003000000"
            "0300000000000000"
            "0400000000000080"
            "0700000000000000"
            "0000000000000080"
            "0800000000000000"
            "0000000000000080");
}

TEST(VolumeFormats, ServersTellLiveHeadsByTheirLength) {
  const Layout layout{.name = "v"};
  const std::string live = EncodeHead({.contents = Contents()});
  EXPECT_TRUE(IsLiveVolumeHead(layout.HeadKey(), live.size()));
  EXPECT_FALSE(IsLiveVolumeHead(layout.HeadKey(), EncodeHead({}).size()));
  EXPECT_FALSE(IsLiveVolumeHead(layout.SlotKey(0), live.size()));
  EXPECT_TRUE(absl::IsDataLoss(DecodeHead(live.substr(0, 50)).status()));
  EXPECT_TRUE(absl::IsUnimplemented(
      DecodeHead(std::string(live).replace(8, 1, "\2")).status()));
}

TEST(VolumeFormats, CorruptRecordNeverPointsOutsideItself) {
  Prng random(1);
  RecordBuilder builder;
  builder.Add({.offset = 10, .bytes = 5, .data = "hello"});
  builder.Add({.offset = 99, .bytes = 7});
  const std::string intact = builder.Finish(1, 1, RecordKind::kLast)->value;
  int refused = 0;
  for (int i = 0; i < 5000; ++i) {
    std::string value = intact;
    value[random.Below(value.size())] = static_cast<char>(random.Next());
    if (random.Chance(0.2)) value.resize(random.Below(value.size()));
    const RecordPtr record = DecodeRecord(value);
    refused += record == nullptr;
    if (record == nullptr) continue;
    record->ForEachPiece([&](const Piece& piece) {
      EXPECT_LE(piece.end(), kMaxVolumeBytes);
      if (piece.data == nullptr) return;
      EXPECT_LE(piece.data - record->value.data() + piece.bytes, value.size());
    });
  }
  EXPECT_GT(refused, 1000);
}

TEST(VolumeFormats, ShortenedSlotCoversAllPieces) {
  Prng random(1);
  for (int round = 0; round < 200; ++round) {
    RecordBuilder builder;
    for (uint64_t count = random.Below(20); count > 0; --count) {
      builder.Add(
          {.offset = random.Below(1000), .bytes = 1 + random.Below(20)});
    }
    const RecordPtr record =
        builder.Finish(1, 2, RecordKind::kPart, {.previous = 5, .own = 6});
    const uint64_t max_bytes = 80 + 16 * random.Below(8);
    const RecordPtr folded = DecodeRecord(FoldedSlot(*record, 3, max_bytes));
    ASSERT_NE(folded, nullptr);
    EXPECT_LE(folded->value.size(), max_bytes);
    EXPECT_EQ(folded->link().own, 6U);
    Extents uncovered;
    uncovered.Apply(*record);
    folded->ForEachPiece([&](const Piece& range) {
      uncovered.Erase(range.offset, range.end());
    });
    EXPECT_EQ(uncovered.FirstFrom(0), std::nullopt);
  }
}

TEST(VolumeExtents, AgreeWithAnArray) {
  Prng random(1);
  std::string source(300, '\0');
  for (char& byte : source) byte = static_cast<char>('a' + random.Below(26));
  Extents extents;
  std::string expected(200, '?');
  for (int i = 0; i < 5000; ++i) {
    const uint64_t offset = random.Below(expected.size());
    const uint64_t bytes = 1 + random.Below((expected.size() - offset) / 3 + 1);
    const char* const data = source.data() + random.Below(100);
    if (random.Chance(0.2)) {
      extents.Erase(offset, offset + bytes);
      expected.replace(offset, bytes, bytes, '?');
    } else if (random.Chance(0.2)) {
      extents.Assign({.offset = offset, .bytes = bytes});
      expected.replace(offset, bytes, bytes, '\0');
    } else {
      extents.Assign({.offset = offset, .bytes = bytes, .data = data});
      expected.replace(offset, bytes, data, bytes);
    }
    const uint64_t from = random.Below(expected.size());
    std::string found(expected.size() - from, '?');
    extents.CopyTo(from, found);
    ASSERT_EQ(found, expected.substr(from));
    ASSERT_EQ(extents.FirstFrom(from).value_or(std::string::npos),
              expected.find_first_not_of('?', from));
  }
}

}  // namespace
}  // namespace whale::volume::formats_test
