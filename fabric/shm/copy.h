// How bytes get into and out of memory that others look at meanwhile.
//
// Small aligned copies are 8-byte words, each stored with release in the order
// of addresses: a reader that sees a later word sees the earlier ones, and no
// word is torn. Larger ones are plain copies, in no order within.
#ifndef WHALE_FABRIC_SHM_COPY_H_
#define WHALE_FABRIC_SHM_COPY_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace whale::fabric::shm {

inline constexpr size_t kWordCopyMaxBytes = 64;

inline bool IsWordCopy(const void* shared, size_t length_bytes) {
  return length_bytes <= kWordCopyMaxBytes && length_bytes % 8 == 0 &&
         reinterpret_cast<uintptr_t>(shared) % 8 == 0;
}

// A long copy mostly leaves or enters a log, which is not in the caches, and
// the processor's own prefetcher stops at each page. A prefetch never faults,
// so it may reach beyond the end, where the next record will be.
inline constexpr size_t kCopyAheadBytes = 4096;
inline constexpr size_t kLongCopyBytes = 2 * kCopyAheadBytes;

[[gnu::noinline]] inline void CopyLong(std::byte* to, const std::byte* from,
                                       size_t length_bytes) {
  constexpr size_t kLineBytes = 64;
  constexpr int kForReading = 0;
  constexpr int kIntoSecondLevel = 1;
  size_t at = 0;
  for (; length_bytes - at >= kLineBytes; at += kLineBytes) {
    __builtin_prefetch(from + at + kCopyAheadBytes, kForReading,
                       kIntoSecondLevel);
    __builtin_prefetch(to + at + kCopyAheadBytes, kForReading,
                       kIntoSecondLevel);
    std::memcpy(to + at, from + at, kLineBytes);
  }
  std::memcpy(to + at, from + at, length_bytes - at);
}

inline void CopyIn(std::byte* shared, const void* from, size_t length_bytes) {
  if (IsWordCopy(shared, length_bytes)) {
#pragma GCC unroll 8
    for (size_t i = 0; i < length_bytes; i += 8) {
      uint64_t word;
      std::memcpy(&word, static_cast<const std::byte*>(from) + i, 8);
      __atomic_store_n(reinterpret_cast<uint64_t*>(shared + i), word,
                       __ATOMIC_RELEASE);
    }
    return;
  }
  std::atomic_thread_fence(std::memory_order_release);
  if (length_bytes >= kLongCopyBytes) {
    CopyLong(shared, static_cast<const std::byte*>(from), length_bytes);
  } else {
    std::memcpy(shared, from, length_bytes);
  }
  std::atomic_thread_fence(std::memory_order_release);
}

inline void CopyOut(void* to, const std::byte* shared, size_t length_bytes) {
  if (IsWordCopy(shared, length_bytes)) {
    for (size_t i = 0; i < length_bytes; i += 8) {
      const uint64_t word = __atomic_load_n(
          reinterpret_cast<const uint64_t*>(shared + i), __ATOMIC_ACQUIRE);
      std::memcpy(static_cast<std::byte*>(to) + i, &word, 8);
    }
    return;
  }
  std::memcpy(to, shared, length_bytes);
  std::atomic_thread_fence(std::memory_order_acquire);
}

}  // namespace whale::fabric::shm

#endif  // WHALE_FABRIC_SHM_COPY_H_
