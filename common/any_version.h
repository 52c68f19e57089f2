// The version in a batch's condition that asks only whether the key exists.
#ifndef WHALE_COMMON_ANY_VERSION_H_
#define WHALE_COMMON_ANY_VERSION_H_

#include <cstdint>

namespace whale {

inline constexpr uint64_t kAnyVersion = UINT64_MAX;

}  // namespace whale

#endif  // WHALE_COMMON_ANY_VERSION_H_
