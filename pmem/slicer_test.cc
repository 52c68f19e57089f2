#include "pmem/slicer.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "common/units.h"

namespace whale::pmem::slicer_test {
namespace {

constexpr int64_t kMs = 1'000'000;

// Returns the size at which slices stay on such a disk.
uint64_t SettledBytes(Slicer* slicer, uint64_t bytes_per_ms,
                      int64_t latency_ms = 0) {
  for (int i = 0; i < 20; ++i) {
    const uint64_t bytes = slicer->slice_bytes();
    const auto transfer_ms = static_cast<int64_t>(bytes / bytes_per_ms);
    slicer->OnSynced(bytes, (latency_ms + transfer_ms) * kMs);
  }
  return slicer->slice_bytes();
}

TEST(Slicer, FollowsTheBandwidthOfTheDisk) {
  Slicer slicer;
  EXPECT_EQ(slicer.slice_bytes(), kMiB);
  EXPECT_EQ(SettledBytes(&slicer, 125'000), 16 * kMiB);
  EXPECT_EQ(SettledBytes(&slicer, 5'000), 512 * kKiB);
  EXPECT_EQ(SettledBytes(&slicer, 100), 256 * kKiB);
  EXPECT_EQ(SettledBytes(&slicer, 125'000), 16 * kMiB);
}

TEST(Slicer, LatencyDoesNotCapTheBandwidth) {
  for (const int64_t latency_ms : {150, 300, 2000}) {
    SCOPED_TRACE(latency_ms);
    Slicer slicer;
    slicer.OnSynced(4096, latency_ms * kMs);
    EXPECT_EQ(SettledBytes(&slicer, 125'000, latency_ms), 16 * kMiB);
    EXPECT_EQ(SettledBytes(&slicer, 5'000, latency_ms), 512 * kKiB);
  }
}

TEST(Slicer, FollowsTheLatencyOfTheDisk) {
  Slicer slicer;
  EXPECT_EQ(SettledBytes(&slicer, 125'000), 16 * kMiB);
  EXPECT_EQ(SettledBytes(&slicer, 125'000, 300), 16 * kMiB);
  EXPECT_EQ(SettledBytes(&slicer, 5'000), 512 * kKiB);
}

TEST(Slicer, StallsDoNotPassForLatency) {
  Slicer slicer;
  slicer.OnSynced(4096, 3000 * kMs);
  slicer.OnSynced(65536, 3000 * kMs);
  EXPECT_EQ(SettledBytes(&slicer, 1'000), 256 * kKiB);
}

TEST(Slicer, SmallSyncsChangeNothing) {
  Slicer slicer;
  slicer.OnSynced(4096, 3000 * kMs);
  slicer.OnSynced(512 * kKiB, kMs);
  EXPECT_EQ(slicer.slice_bytes(), kMiB);
}

TEST(Slicer, SmallGroupIsNotCopied) {
  BlockGroup group{.runs = {{0, kMiB}}};
  group.bytes.resize(kMiB);
  Slicer slicer;
  EXPECT_EQ(&slicer.Next(group, 0), &group);
}

TEST(Slicer, SlicesHaveEachBlockOnce) {
  constexpr uint64_t kBlock = 512;
  std::vector<std::byte> memory(200 * kBlock);
  UnwrittenBlocks blocks(memory.data(), memory.size(), kBlock);
  for (uint64_t block = 0; block < 200; ++block) {
    if (block % 11 == 3 || block % 17 == 0) continue;
    std::fill_n(&memory[block * kBlock], kBlock, static_cast<std::byte>(block));
    blocks.Mark(&memory[block * kBlock], kBlock);
  }
  const BlockGroup& group = *blocks.Take();
  Slicer slicer({.min_bytes = kBlock, .max_ns = kMs});
  std::vector<std::byte> image(memory.size());
  uint64_t done_bytes = 0;
  for (int i = 0; done_bytes < group.bytes.size(); ++i) {
    const BlockGroup& slice = slicer.Next(group, done_bytes);
    ASSERT_LE(slice.bytes.size(), slicer.slice_bytes());
    uint64_t at = 0;
    for (const BlockGroup::Run& run : slice.runs) {
      std::copy_n(&slice.bytes[at], run.length_bytes, &image[run.offset_bytes]);
      at += run.length_bytes;
    }
    ASSERT_EQ(at, slice.bytes.size());
    done_bytes += at;
    slicer.OnSynced(at, i % 4 == 3 ? 9 * kMs : 0);
  }
  EXPECT_EQ(done_bytes, group.bytes.size());
  EXPECT_TRUE(image == memory);
}

}  // namespace
}  // namespace whale::pmem::slicer_test
