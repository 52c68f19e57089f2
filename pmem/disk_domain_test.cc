#include "pmem/disk_domain.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <vector>

#include "common/file_descriptor.h"

namespace whale::pmem::disk_domain_test {
namespace {

constexpr uint64_t kBytes = 64 * kDiskBlockBytes;
constexpr uint64_t kOffset = 2 * kDiskBlockBytes;

class DiskDomainTest : public ::testing::Test {
 protected:
  DiskDomainTest() {
    std::string path = ::testing::TempDir() + "whale_image_XXXXXX";
    file_ = FileDescriptor(mkstemp(path.data()));
    unlink(path.c_str());
    EXPECT_EQ(ftruncate(file_.get(), kOffset + kBytes), 0);
  }

  std::vector<std::byte> ReadImage() const {
    std::vector<std::byte> image(kBytes);
    EXPECT_EQ(pread(file_.get(), image.data(), kBytes, kOffset),
              static_cast<ssize_t>(kBytes));
    return image;
  }

  FileDescriptor file_;
  alignas(8) std::vector<std::byte> memory_ = std::vector<std::byte>(kBytes);
};

TEST_F(DiskDomainTest, ImageHasWhatHasATicketThatIsDurable) {
  std::atomic<int> calls = 0;  // outlives the domain, whose thread calls
  DiskDomain domain(memory_.data(), kBytes, file_.get(), kOffset, "image");
  domain.set_on_durable([&calls] { ++calls; });
  for (int i = 1; i <= 100; ++i) {
    std::memset(memory_.data() + i * 500, i, 700);
    domain.WriteBack(memory_.data() + i * 500, 700);
    if (i % 3 == 0) domain.Fence();
    const Ticket ticket = domain.Start();
    if (i % 10 != 0) continue;
    ASSERT_TRUE(domain.Await(ticket).ok());
    EXPECT_GE(domain.durable(), ticket);
    EXPECT_EQ(ReadImage(), memory_);
    EXPECT_EQ(domain.unwritten().bytes, 0u);
  }
  EXPECT_GT(calls, 0);
}

TEST_F(DiskDomainTest, LargeGroupIsSlicedOnlyOnRequest) {
  constexpr uint64_t kLargeBytes = 1500 * kDiskBlockBytes;
  for (const bool slices : {false, true}) {
    ASSERT_EQ(ftruncate(file_.get(), 0), 0);
    ASSERT_EQ(ftruncate(file_.get(), kOffset + kLargeBytes), 0);
    std::vector<std::byte> memory(kLargeBytes);
    DiskDomain domain(memory.data(), kLargeBytes, file_.get(), kOffset,
                      "image");
    if (slices) domain.SliceLargeGroups();
    // Slices end inside of runs.
    for (uint64_t at = 0; at < kLargeBytes; at += 100 * kDiskBlockBytes) {
      const uint64_t bytes = 90 * kDiskBlockBytes;
      for (uint64_t i = at; i < at + bytes; ++i)
        memory[i] = static_cast<std::byte>(i % 251);
      domain.WriteBack(memory.data() + at, bytes);
    }
    ASSERT_TRUE(domain.Await(domain.Start()).ok());
    EXPECT_EQ(domain.syncs().finished > 1, slices);
    std::vector<std::byte> image(kLargeBytes);
    ASSERT_EQ(pread(file_.get(), image.data(), kLargeBytes, kOffset),
              static_cast<ssize_t>(kLargeBytes));
    EXPECT_TRUE(image == memory);
  }
}

TEST_F(DiskDomainTest, MemoryOutsideTheDomainStaysVolatile) {
  DiskDomain domain(memory_.data(), kBytes, file_.get(), kOffset, "image");
  const uint64_t cell = 1;
  domain.WriteBack(&cell, sizeof(cell));
  domain.WriteBack(memory_.data(), 1);
  ASSERT_TRUE(domain.Await(domain.Start()).ok());
  EXPECT_EQ(domain.written().page_bytes, kDiskBlockBytes);
}

TEST_F(DiskDomainTest, LoneWriteWakesItsCallerOnce) {
  constexpr int kWrites = 20;
  std::atomic<int> calls = 0;
  {
    UnwrittenBlocks blocks(memory_.data(), kBytes);
    DiskWriter writer(file_.get(), nullptr, kOffset, "image", {},
                      [&calls] { ++calls; });
    for (int i = 0; i < kWrites; ++i) {
      blocks.Mark(memory_.data(), 8);
      writer.Start(blocks.Take());
      writer.Wait();
      ASSERT_TRUE(writer.Finish());
      EXPECT_FALSE(writer.is_resting());
      blocks.OnWritten();
    }
  }
  EXPECT_EQ(calls, kWrites);
}

// No disk syncs so much within a millisecond.
TEST_F(DiskDomainTest, SlowSyncIsFollowedByNoRest) {
  constexpr uint64_t kLargeBytes = uint64_t{32} << 20;
  std::vector<std::byte> memory(kLargeBytes, std::byte{1});
  UnwrittenBlocks blocks(memory.data(), kLargeBytes);
  blocks.Mark(memory.data(), kLargeBytes);
  std::atomic<bool> has_rested = false;
  {
    DiskWriter writer(file_.get(), nullptr, kOffset, "image", {},
                      [&] { has_rested = has_rested || writer.is_resting(); });
    writer.AskForRest();
    writer.Start(blocks.Take());
    writer.Wait();
    EXPECT_TRUE(writer.Finish());
  }
  EXPECT_FALSE(has_rested);
}

TEST_F(DiskDomainTest, NothingIsDurableAfterAnError) {
  const FileDescriptor full(open("/dev/full", O_RDWR | O_CLOEXEC));
  ASSERT_TRUE(full.valid());
  DiskDomain domain(memory_.data(), kBytes, full.get(), 0, "/disk/image");
  const Ticket before = domain.durable();
  const Ticket ticket = domain.Persist(memory_.data(), 8);
  EXPECT_THAT(std::string(domain.Await(ticket).message()),
              ::testing::HasSubstr("/disk/image"));
  const Ticket later = domain.Persist(memory_.data(), 8);
  EXPECT_FALSE(domain.Await(later).ok());
  EXPECT_EQ(domain.durable(), before);
  EXPECT_FALSE(domain.status().ok());
}

}  // namespace
}  // namespace whale::pmem::disk_domain_test
