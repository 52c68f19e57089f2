// The default of the policy's `by_value_max_bytes`.
#ifndef WHALE_COMMON_BY_VALUE_H_
#define WHALE_COMMON_BY_VALUE_H_

#include <cstdint>
#include <string_view>

namespace whale {

inline uint64_t ByValueMaxBytesOf(std::string_view fabric) {
  return fabric.starts_with("verbs") ? 256 : 4096;  // "verbs+tcp", too
}

}  // namespace whale

#endif  // WHALE_COMMON_BY_VALUE_H_
