#include "pmem/unwritten_blocks.h"

#include <gtest/gtest.h>

#include <cstring>
#include <vector>

#include "common/prng.h"

namespace whale::pmem::unwritten_blocks_test {
namespace {

constexpr uint64_t kBlocks = 16;
constexpr uint64_t kBytes = kBlocks * kDiskBlockBytes;

// A memory and the image that gets its blocks.
class UnwrittenBlocksTest : public ::testing::Test {
 protected:
  void Store(uint64_t offset, uint64_t value) {
    std::memcpy(memory_.data() + offset / 8, &value, sizeof(value));
    blocks_.Mark(memory_.data() + offset / 8, sizeof(value));
  }
  uint64_t InImage(uint64_t offset) const { return image_[offset / 8]; }

  // Writes one group. Returns false if there is none.
  bool WriteOne() {
    const BlockGroup* group = blocks_.Take();
    if (group == nullptr) return false;
    Write(*group, group->runs.size());
    blocks_.OnWritten();
    return true;
  }
  void Write(const BlockGroup& group, size_t runs) {
    const std::byte* from = group.bytes.data();
    for (size_t i = 0; i < runs; ++i) {
      const BlockGroup::Run& run = group.runs[i];
      std::memcpy(image_.data() + run.offset_bytes / 8, from, run.length_bytes);
      from += run.length_bytes;
    }
  }

  std::vector<uint64_t> memory_ = std::vector<uint64_t>(kBytes / 8);
  std::vector<uint64_t> image_ = std::vector<uint64_t>(kBytes / 8);
  UnwrittenBlocks blocks_{reinterpret_cast<const std::byte*>(memory_.data()),
                          kBytes};
};

TEST_F(UnwrittenBlocksTest, BacklogHasOnlyUnwrittenBytesOfItsKind) {
  Store(0, 1);
  blocks_.CountBackground(Background::kCleaning, 100);
  blocks_.Close();
  Store(kDiskBlockBytes, 2);
  blocks_.CountBackground(Background::kCleaning, 20);
  blocks_.CountBackground(Background::kRefill, 3);
  EXPECT_EQ(blocks_.BacklogBytes(Background::kCleaning), 120u);
  ASSERT_TRUE(WriteOne());
  EXPECT_EQ(blocks_.BacklogBytes(Background::kCleaning), 20u);
  EXPECT_EQ(blocks_.BacklogBytes(Background::kRefill), 3u);
  ASSERT_TRUE(WriteOne());
  Store(0, 3);
  blocks_.Close();
  EXPECT_EQ(blocks_.BacklogBytes(Background::kCleaning), 0u);
}

TEST_F(UnwrittenBlocksTest, NothingMarkedNothingToWrite) {
  EXPECT_EQ(blocks_.Close(), 0u);
  EXPECT_EQ(blocks_.current(), 0u);
  EXPECT_EQ(blocks_.Take(), nullptr);
  blocks_.Mark(memory_.data(), 0);
  EXPECT_EQ(blocks_.Take(), nullptr);
}

TEST_F(UnwrittenBlocksTest, CountsWrittenBlocksAndThePagesOfEachGroup) {
  const auto* base = reinterpret_cast<const std::byte*>(memory_.data());
  UnwrittenBlocks blocks(base, kBytes, /*block_bytes=*/512);
  for (const uint64_t groups : {1, 2}) {
    blocks.Mark(base, 1);
    blocks.Mark(base + kDiskBlockBytes - 1, 2);
    blocks.Mark(base + 5 * kDiskBlockBytes + 600, 1);
    ASSERT_NE(blocks.Take(), nullptr);
    blocks.OnWritten();
    EXPECT_EQ(blocks.written_bytes(), groups * 4 * 512);
    EXPECT_EQ(blocks.page_bytes(), groups * 3 * kDiskBlockBytes);
  }
}

TEST_F(UnwrittenBlocksTest, RangeCoversAllOfItsBlocks) {
  blocks_.Mark(memory_.data() + (kDiskBlockBytes - 8) / 8, 16);
  blocks_.Mark(memory_.data() + 5 * kDiskBlockBytes / 8, 1);
  const BlockGroup* group = blocks_.Take();
  ASSERT_NE(group, nullptr);
  ASSERT_EQ(group->runs.size(), 2u);
  EXPECT_EQ(group->runs[0].offset_bytes, 0u);
  EXPECT_EQ(group->runs[0].length_bytes, 2 * kDiskBlockBytes);
  EXPECT_EQ(group->runs[1].offset_bytes, 5 * kDiskBlockBytes);
  EXPECT_EQ(group->runs[1].length_bytes, kDiskBlockBytes);
  EXPECT_EQ(blocks_.unwritten_bytes(), 3 * kDiskBlockBytes);
  blocks_.OnWritten();
  EXPECT_EQ(blocks_.unwritten_bytes(), 0u);
}

TEST_F(UnwrittenBlocksTest, OpenGroupGrowsUntilItIsWritten) {
  Store(0, 1);
  const uint64_t first = blocks_.current();
  const BlockGroup* writing = blocks_.Take();
  ASSERT_NE(writing, nullptr);
  EXPECT_EQ(writing->number, first);
  Store(0, 2);
  const uint64_t second = blocks_.current();
  Store(3 * kDiskBlockBytes, 3);
  EXPECT_EQ(blocks_.current(), second);
  EXPECT_EQ(blocks_.Take(), nullptr) << "one group at a time";
  Write(*writing, writing->runs.size());
  blocks_.OnWritten();
  EXPECT_EQ(blocks_.written(), first);
  EXPECT_EQ(InImage(0), 1u);
  ASSERT_TRUE(WriteOne());
  EXPECT_EQ(blocks_.written(), second);
  EXPECT_EQ(InImage(0), 2u);
  EXPECT_EQ(InImage(3 * kDiskBlockBytes), 3u);
}

TEST_F(UnwrittenBlocksTest, ClosedGroupKeepsWhatTheMemoryHad) {
  Store(0, 1);
  blocks_.Close();
  Store(0, 2);
  ASSERT_TRUE(WriteOne());
  EXPECT_EQ(InImage(0), 1u);
  ASSERT_TRUE(WriteOne());
  EXPECT_EQ(InImage(0), 2u);
  EXPECT_FALSE(WriteOne());
}

// A counter in one block goes ahead of a counter in another, with a fence in
// between. Power may fail at any time, also while a group is being written.
TEST_F(UnwrittenBlocksTest, LossOfPowerKeepsTheOrderOfFences) {
  Prng prng(7);
  constexpr uint64_t kAhead = 2 * kDiskBlockBytes, kBehind = 0;
  uint64_t count = 0, promised = 0, ticket = 0, at_ticket = 0;
  for (int step = 0; step < 50'000; ++step) {
    switch (prng.Below(4)) {
      case 0:
        ++count;
        Store(kAhead, count);
        blocks_.Close();
        Store(kBehind, count);
        break;
      case 1:
        // Neighbours that have nothing to do with it.
        Store(prng.Below(kBlocks) * kDiskBlockBytes + 64, step);
        break;
      case 2:
        if (blocks_.written() >= ticket) {
          promised = at_ticket;
          ticket = blocks_.current();
          at_ticket = count;
        }
        break;
      default:
        const BlockGroup* group = blocks_.Take();
        if (group == nullptr) break;
        const std::vector<uint64_t> before = image_;
        Write(*group, prng.Below(group->runs.size() + 1));
        ASSERT_GE(InImage(kAhead), InImage(kBehind));
        ASSERT_LE(InImage(kAhead), InImage(kBehind) + 1);
        ASSERT_GE(InImage(kBehind), promised);
        image_ = before;
        Write(*group, group->runs.size());
        blocks_.OnWritten();
    }
  }
  EXPECT_GT(promised, 1000u);
}

}  // namespace
}  // namespace whale::pmem::unwritten_blocks_test
