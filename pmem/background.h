// The kinds of writes to a disk that no client waits for.
//
// They share their syncs with the writes of clients, and make them longer. So
// each kind pauses while the disk has a certain backlog of its own bytes. The
// bytes of clients and of other kinds do not count, so none can starve another.
#ifndef WHALE_PMEM_BACKGROUND_H_
#define WHALE_PMEM_BACKGROUND_H_

#include <cstddef>
#include <cstdint>

namespace whale::pmem {

enum class Background : uint8_t {
  kCleaning,  // copies and marks of the cleaners
  kRefill,    // old records that learners copy
};
inline constexpr size_t kBackgroundKinds = 2;

}  // namespace whale::pmem

#endif  // WHALE_PMEM_BACKGROUND_H_
