#include "pmem/disk_rest.h"

#include <gtest/gtest.h>

#include <chrono>

namespace whale::pmem::disk_rest_test {
namespace {

using std::chrono::microseconds;

TEST(DiskRest, FastDiskRestsAsLongAsItsSync) {
  for (const int us : {0, 20, 499, 500})
    EXPECT_EQ(RestAfter(microseconds(us)), microseconds(us));
}

TEST(DiskRest, EndsAMillisecondAfterTheSyncBegan) {
  for (const int us : {501, 800, 999})
    EXPECT_EQ(RestAfter(microseconds(us)), microseconds(1000 - us));
}

TEST(DiskRest, SlowDiskDoesNotRest) {
  for (const int us : {1000, 1001, 2000, 5'000'000})
    EXPECT_EQ(RestAfter(microseconds(us)).count(), 0);
}

}  // namespace
}  // namespace whale::pmem::disk_rest_test
