// Random bits that differ between the copies of a process.
//
// A generator with state in memory would repeat its output in each VM that
// resumes from one snapshot. So these come from the CPU where it has them.
//
// Thread-safety: safe from any thread.
#ifndef WHALE_CLIENT_SDK_FRESH_BITS_H_
#define WHALE_CLIENT_SDK_FRESH_BITS_H_

#include <sys/random.h>

#include <cstdint>
#include <tuple>

#include "common/processor.h"

namespace whale::client {

inline uint64_t FreshBits() {
  uint64_t bits = 0;
  bool has_bits = false;
#ifdef __x86_64__
  if (__builtin_cpu_supports("rdrnd")) {
    asm volatile("rdrand %0" : "=r"(bits), "=@ccc"(has_bits));
  }
#endif
  if (!has_bits) std::ignore = getrandom(&bits, sizeof(bits), GRND_NONBLOCK);
  // The kernel draws a new seed only if the hypervisor tells it of the copy.
  return bits ^ CycleCount();
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_FRESH_BITS_H_
