// Where gateways with --share-scripts store Lua scripts.
//
// These keys are a cache, and no user's data: backups, dumps and counts omit
// them, and eviction spares them. This is a stored format: see
// docs/internals/formats.md.
#ifndef WHALE_GATEWAY_STORE_SCRIPT_KEYS_H_
#define WHALE_GATEWAY_STORE_SCRIPT_KEYS_H_

#include <string>

#include "common/reserved_keys.h"

namespace whale::gateway {

// The key of all scripts whose SHA-1 begins with this hexadecimal digit, in
// lower case. With only 16 keys, nobody has to list them, which would visit all
// keys of the cluster, and their size has a bound that no gateway must count.
inline std::string ScriptKey(char first_digit) {
  return std::string(kReservedPrefix) + kScriptKeyTag + first_digit;
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_SCRIPT_KEYS_H_
