// Memory under a pool that turns out to be damaged when the pool is opened.
// Losses while the pool is used are for common/memory_loss.h.
//
// Thread-safety: safe from any thread.
#ifndef WHALE_PMEM_MEMORY_ERRORS_H_
#define WHALE_PMEM_MEMORY_ERRORS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "common/pool_advice.h"

namespace whale::pmem {

// The end of a message that says where memory is damaged.
inline constexpr char kDamageCure[] = WHALE_REFILL_ADVICE
    ". A device is emptied by ndctl clear-errors, then daxio -z -o DEVICE";

// kDataLoss: [offset, +bytes) of `path` is damaged, and what to do about it.
absl::Status DamagedMemory(const std::string& path, uint64_t offset,
                           uint64_t bytes);

}  // namespace whale::pmem

#endif  // WHALE_PMEM_MEMORY_ERRORS_H_
