// What a command needs to know of a key.
#ifndef WHALE_GATEWAY_DRAFT_KEY_USE_H_
#define WHALE_GATEWAY_DRAFT_KEY_USE_H_

#include <cstdint>
#include <string>

#include "gateway/store/mutation.h"

namespace whale::gateway {

// The less, the fewer bytes are fetched, and the fewer writes of others make
// the command run again.
enum class KeyUse : uint8_t {
  kNothing,   // it replaces the key's value and TTL, or deletes the key
  kPresence,  // whether the key exists
  kHead,      // also its type, length and TTL
  kValue,
};

struct UsedKey {
  std::string key;  // as it is stored (database_keys.h)
  KeyUse use;
};

inline KeyUse UseOf(const Mutation& mutation) {
  if (Overwrites(mutation)) return KeyUse::kNothing;
  return NeedsValue(mutation) ? KeyUse::kValue : KeyUse::kHead;
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_DRAFT_KEY_USE_H_
