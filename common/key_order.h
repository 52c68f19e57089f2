// Bounds of ranges of keys. Keys are ordered by their unsigned bytes.
//
// As the result of these functions, the empty string means that no key follows.
//
// Thread-safety: pure functions.
#ifndef WHALE_COMMON_KEY_ORDER_H_
#define WHALE_COMMON_KEY_ORDER_H_

#include <string>
#include <string_view>

#include "common/units.h"

namespace whale {

// Returns the first key after all that begin with `prefix`.
inline std::string AfterPrefix(std::string_view prefix) {
  while (prefix.ends_with('\xff')) prefix.remove_suffix(1);
  std::string after(prefix);
  if (!after.empty()) {
    after.back() =
        static_cast<char>(static_cast<unsigned char>(after.back()) + 1);
  }
  return after;
}

// Returns the first key after `key`.
inline std::string AfterKey(std::string_view key) {
  return key.size() < kMaxKeyBytes ? std::string(key) + '\0' : AfterPrefix(key);
}

// An empty `end` is no bound.
inline bool IsBeforeEnd(std::string_view key, std::string_view end) {
  return end.empty() || key < end;
}

}  // namespace whale

#endif  // WHALE_COMMON_KEY_ORDER_H_
