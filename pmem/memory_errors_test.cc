#include "pmem/memory_errors.h"

#include <gtest/gtest.h>

#include <string>

namespace whale::pmem::memory_errors_test {
namespace {

TEST(MemoryErrorsTest, StatusNamesFileOffsetAndCure) {
  const absl::Status status = DamagedMemory("/mnt/pm/pool", 8192, 4096);
  EXPECT_EQ(status.code(), absl::StatusCode::kDataLoss);
  const std::string message(status.message());
  EXPECT_NE(message.find("/mnt/pm/pool"), std::string::npos);
  EXPECT_NE(message.find("offset 8192"), std::string::npos);
  EXPECT_NE(message.find("whale dump --salvage"), std::string::npos);
}

}  // namespace
}  // namespace whale::pmem::memory_errors_test
