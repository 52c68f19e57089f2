#include "daemon/pool/server_pool.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <algorithm>
#include <filesystem>

#include "daemon/host/host.h"
#include "daemon/pool/pool_checks.h"
#include "logstore/pool.h"
#include "logstore/pool_layout.h"
#include "tests/support/pool_directory.h"

namespace whale::daemon::server_pool_test {
namespace {

class ServerPoolTest : public ::testing::Test {
 protected:
  ~ServerPoolTest() override {
    if (!directory_.empty()) std::filesystem::remove_all(directory_);
  }
  void MakeDirectoryIn(const std::string& parent) {
    directory_ = parent + "/whale_server_pool_XXXXXX";
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
  }
  absl::StatusOr<OpenedPool> Open(const std::string& domain) const {
    return OpenPool(directory_, ServerId(1),
                    {.domain = domain, .pool_bytes = 80 * kMiB, .shards = 1});
  }

  std::string directory_;
};

TEST_F(ServerPoolTest, NewPoolOnADiskIsOfDomainDiskAndKeepsIt) {
  MakeDirectoryIn("/var/tmp");
  if (SpaceAt(directory_)->in_memory) GTEST_SKIP() << "/var/tmp is in memory";
  for (const char* domain : {"auto", "shm"}) {
    const auto pool = Open(domain);
    ASSERT_TRUE(pool.ok()) << pool.status();
    EXPECT_EQ(pool->file->domain().name(), "disk");
  }
}

TEST_F(ServerPoolTest, NewPoolInMemoryIsOfDomainShm) {
  if (!PoolsFitInMemory()) GTEST_SKIP() << kSmallSharedMemory;
  MakeDirectoryIn("/dev/shm");
  const auto pool = Open("auto");
  ASSERT_TRUE(pool.ok()) << pool.status();
  EXPECT_EQ(pool->file->domain().name(), "shm");
}

TEST_F(ServerPoolTest, PoolThatIsLargerThanTheMemoryIsRefused) {
  MakeDirectoryIn("/dev/shm");
  const auto pool = OpenPool(
      directory_, ServerId(1),
      {.domain = "disk", .pool_bytes = uint64_t{1} << 50, .shards = 1});
  EXPECT_THAT(std::string(pool.status().message()),
              ::testing::HasSubstr("give a smaller --pool-bytes"));
}

TEST(GeometryInMedium, LargeDeviceGetsAPoolOfItsFirstTebibyte) {
  for (const uint64_t gib : {744, 1024, 1025, 1488, 6000}) {
    const auto geometry =
        GeometryInMedium(gib * kGiB, ServerId(1), {.shards = 3});
    ASSERT_TRUE(geometry.ok()) << geometry.status();
    EXPECT_EQ(logstore::CheckGeometry(*geometry), absl::OkStatus());
    EXPECT_EQ(RoundUp(logstore::Pool::BytesNeeded(*geometry), kGiB) / kGiB,
              std::min<uint64_t>(gib, 1024));
  }
}

TEST(CheckPoolFitsMemory, OnlyAnExistingPoolCountsOnSwap) {
  const MemoryRoom room{
      .bytes = 100, .swap_bytes = 50, .limit_file = "/cg/memory.max"};
  EXPECT_TRUE(CheckPoolFitsMemory(100, /*is_new=*/true, room).ok());
  EXPECT_FALSE(CheckPoolFitsMemory(101, /*is_new=*/true, room).ok());
  EXPECT_TRUE(CheckPoolFitsMemory(150, /*is_new=*/false, room).ok());
  EXPECT_THAT(
      std::string(CheckPoolFitsMemory(151, /*is_new=*/false, room).message()),
      ::testing::HasSubstr("/cg/memory.max; raise that limit"));
}

TEST_F(ServerPoolTest, PageCacheOfADiskIsNotPinned) {
  MakeDirectoryIn("/var/tmp");
  if (SpaceAt(directory_)->in_memory) GTEST_SKIP() << "/var/tmp is in memory";
  const std::string path = directory_ + "/" + kPoolName;
  PoolOptions options{
      .allow_non_dax = true, .pool_bytes = 80 * kMiB, .shards = 1};
  const auto open = [&](bool is_pinned) {
    options.is_pinned = is_pinned;
    return OpenPool(directory_, ServerId(1), options).status();
  };
  for (const char* domain : {"shm", "pmem"}) {
    options.domain = domain;
    EXPECT_TRUE(absl::IsFailedPrecondition(open(true))) << domain;
    EXPECT_FALSE(std::filesystem::exists(path));
    ASSERT_TRUE(open(false).ok());
    EXPECT_THAT(std::string(open(true).message()),
                ::testing::HasSubstr("--domain disk"));
    std::filesystem::remove(path);
  }
  options.domain = "auto";
  EXPECT_TRUE(open(true).ok());
  EXPECT_TRUE(open(true).ok());
}

TEST_F(ServerPoolTest, OnlyGivenFlagsThatDifferAreCalledIgnored) {
  if (!PoolsFitInMemory()) GTEST_SKIP() << kSmallSharedMemory;
  MakeDirectoryIn("/dev/shm");
  const auto pool = Open("auto");
  ASSERT_TRUE(pool.ok()) << pool.status();
  const std::set<std::string> all = {"pool-bytes", "segment-bytes",
                                     "ring-slots", "shards",
                                     "domain",     "persist"};
  EXPECT_THAT(IgnoredPoolFlags(
                  *pool, {.pool_bytes = 80 * kMiB, .shards = 1, .given = all}),
              ::testing::ElementsAre(
                  ::testing::HasSubstr("--persist always is ignored")));
  PoolOptions other{.persist = "interval",
                    .domain = "disk",
                    .pool_bytes = 72 * kMiB,
                    .segment_bytes = 16 * kMiB,
                    .ring_slots = 64,
                    .shards = 2};
  EXPECT_THAT(IgnoredPoolFlags(*pool, other), ::testing::IsEmpty());
  other.given = all;
  EXPECT_EQ(IgnoredPoolFlags(*pool, other).size(), all.size());
}

}  // namespace
}  // namespace whale::daemon::server_pool_test
