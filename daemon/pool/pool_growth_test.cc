#include "daemon/pool/pool_growth.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <string>
#include <utility>

#include "common/version.h"
#include "daemon/host/host.h"
#include "daemon/host/memory_room.h"
#include "daemon/pool/server_pool.h"
#include "logstore/test_memory.h"
#include "tests/support/pool_directory.h"

namespace whale::daemon::pool_growth_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr ShardId kShard(0);

class GrowPoolTest : public ::testing::Test {
 protected:
  ~GrowPoolTest() override { std::filesystem::remove_all(directory_); }

  // A pool of 8 slots with one segment.
  void Make(const std::string& parent, const std::string& domain) {
    opened_ = {};
    if (!directory_.empty()) std::filesystem::remove_all(directory_);
    directory_ = parent + "/whale_pool_growth_XXXXXX";
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    options_ = {.allow_non_dax = true,
                .domain = domain,
                .pool_bytes = 66 * kMiB,
                .shards = 1};
    ASSERT_NO_FATAL_FAILURE(Restart());
    opened_.pool->FollowCluster({.version = kReleaseVersions.oldest});
    std::byte* const first =
        opened_.pool->SlotBase(*opened_.pool->AllocateSegment(kShard, 1));
    *first = std::byte{42};
    opened_.pool->domain().Persist(first, 1);
  }
  void Restart() {
    if (opened_.file != nullptr) {
      pmem::PersistenceDomain& domain = opened_.file->domain();
      ASSERT_TRUE(domain.Await(domain.Fence()).ok());
    }
    opened_ = {};
    auto opened = OpenPool(directory_, ServerId(1), options_);
    ASSERT_TRUE(opened.ok()) << opened.status();
    opened_ = *std::move(opened);
  }
  void Give(uint64_t pool_bytes) {
    options_.pool_bytes = pool_bytes;
    options_.given = {"pool-bytes"};
  }
  std::string WarningFor(uint64_t pool_bytes) {
    Give(pool_bytes);
    return GrowPool(options_, {}, &opened_).value_or("an error");
  }
  void ExpectSlots(uint32_t slots) const {
    const logstore::Pool& pool = *opened_.pool;
    EXPECT_EQ(pool.quota(kShard), slots);
    EXPECT_EQ(*pool.SlotBase(pool.Segments(kShard).at(0).slot), std::byte{42});
  }

  std::string directory_;
  PoolOptions options_;
  OpenedPool opened_;
};

TEST_F(GrowPoolTest, PoolsOfAllDomainsGrowTwice) {
  for (const auto& [parent, domain] :
       {std::pair(PoolDirectory(), "shm"), std::pair(PoolDirectory(), "pmem"),
        std::pair(std::string("/var/tmp"), "disk")}) {
    ASSERT_NO_FATAL_FAILURE(Make(parent, domain));
    for (const uint32_t slots : {9u, 11u, 11u}) {
      Give((slots * 8 + 2) * kMiB);
      ASSERT_NO_FATAL_FAILURE(Restart());
      ExpectSlots(slots);
      EXPECT_LE(opened_.file->length(), options_.pool_bytes);
    }
  }
}

TEST_F(GrowPoolTest, DefaultAndSmallerSizesAndAnIntervalChangeNothing) {
  ASSERT_NO_FATAL_FAILURE(Make(PoolDirectory(), "shm"));
  options_.pool_bytes = 200 * kMiB;
  ASSERT_NO_FATAL_FAILURE(Restart());
  ExpectSlots(8);
  Give(kMiB);
  options_.persist = "interval";
  ASSERT_NO_FATAL_FAILURE(Restart());
  ExpectSlots(8);
}

TEST_F(GrowPoolTest, StartCompletesAGrowthThatEndedAfterTheFile) {
  ASSERT_NO_FATAL_FAILURE(Make(PoolDirectory(), "shm"));
  ASSERT_TRUE(opened_.file->Grow(82 * kMiB, {}).ok());
  ASSERT_NO_FATAL_FAILURE(Restart());
  ExpectSlots(10);
}

TEST_F(GrowPoolTest, WarningsNameTheCureAndThePoolStays) {
  ASSERT_NO_FATAL_FAILURE(Make("/var/tmp", "shm"));
  const uint64_t length = opened_.file->length();
  opened_.pool = logstore::ReopenAsOld(*opened_.pool, 11);
  EXPECT_THAT(WarningFor(100 * kMiB),
              AllOf(HasSubstr("--pool-bytes 100MiB is ignored"),
                    HasSubstr("restart it once more")));
  opened_.pool->FollowCluster({.version = kReleaseVersions.oldest});
  EXPECT_THAT(WarningFor(2048 * kGiB), HasSubstr("at most 1 TiB"));
  // No pool is too large for some disks.
  if (SpaceAt(directory_)->available_bytes < 512 * kGiB) {
    EXPECT_THAT(WarningFor(1024 * kGiB), HasSubstr("free some"));
  }
  Give(66 * kMiB);
  ASSERT_NO_FATAL_FAILURE(Restart());
  EXPECT_EQ(opened_.file->length(), length);
  ExpectSlots(8);
}

TEST_F(GrowPoolTest, PoolsThatWouldNotFitIntoMemoryStay) {
  if (!PoolsFitInMemory()) GTEST_SKIP() << kSmallSharedMemory;
  ASSERT_NO_FATAL_FAILURE(Make(PoolDirectory(), "shm"));
  EXPECT_EQ(WhyPoolsCannotGrow(directory_, 100 * kMiB), "");
  // Some machines have memory for any pool.
  if (FindMemoryRoom().value_or(MemoryRoom{.bytes = UINT64_MAX}).bytes <
      512 * kGiB) {
    EXPECT_THAT(WhyPoolsCannotGrow(directory_, 1024 * kGiB),
                HasSubstr("kept in memory"));
    EXPECT_THAT(WarningFor(1024 * kGiB), HasSubstr("kept in memory"));
  }
  ExpectSlots(8);
}

}  // namespace
}  // namespace whale::daemon::pool_growth_test
