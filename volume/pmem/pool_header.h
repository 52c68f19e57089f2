// What Whale needs to know of the start of a libpmemobj pool, in format 6 (PMDK
// 1.7 and later; struct pmemobjpool in its src/libpmemobj/obj.h).
#ifndef WHALE_VOLUME_PMEM_POOL_HEADER_H_
#define WHALE_VOLUME_PMEM_POOL_HEADER_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace whale::volume::pmem {

// The first page never changes after the pool was created, except for the state
// of the local device. libpmemobj makes it unreadable.
inline constexpr uint64_t kPoolFixedBytes = 4096;
// With the pool's descriptor.
inline constexpr uint64_t kPoolHeaderBytes = 8192;
// What each open adds to PoolHeader::run_id.
inline constexpr uint64_t kRunIdStep = 2;

struct PoolHeader {
  std::string uuid;  // hexadecimal
  uint64_t run_id = 0;
  uint64_t pool_bytes = 0;
  std::string layout;
};

// Returns nothing unless `bytes` begin with the header of such a pool.
std::optional<PoolHeader> ParsePoolHeader(std::string_view bytes);

// Erases which device the pool was open on. On another device, libpmemobj would
// take that for a failure of the memory, and refuse the pool.
void EraseShutdownState(std::span<char> header);

}  // namespace whale::volume::pmem

#endif  // WHALE_VOLUME_PMEM_POOL_HEADER_H_
