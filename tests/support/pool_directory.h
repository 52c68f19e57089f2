// Where tests keep their pools, by the rule of pool_directory.sh.
#ifndef WHALE_TESTS_SUPPORT_POOL_DIRECTORY_H_
#define WHALE_TESTS_SUPPORT_POOL_DIRECTORY_H_

#include <sys/statvfs.h>

#include <cstdint>
#include <string>

namespace whale {

// The reason to skip a test whose pools must be in memory.
inline constexpr char kSmallSharedMemory[] = "/dev/shm has less than 2 GiB";

inline bool PoolsFitInMemory() {
  struct statvfs info {};
  return statvfs("/dev/shm", &info) == 0 &&
         info.f_blocks * info.f_frsize >= uint64_t{2} << 30;
}

inline std::string PoolDirectory() {
  return PoolsFitInMemory() ? "/dev/shm" : "/var/tmp";
}

}  // namespace whale

#endif  // WHALE_TESTS_SUPPORT_POOL_DIRECTORY_H_
