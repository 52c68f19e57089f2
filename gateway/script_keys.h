// Where gateways with --share-scripts store Lua scripts.
//
// These keys are a cache, and no user's data: backups, dumps and counts omit
// them. This is a stored format: see docs/internals/formats.md.
#ifndef WHALE_GATEWAY_SCRIPT_KEYS_H_
#define WHALE_GATEWAY_SCRIPT_KEYS_H_

#include <string>
#include <string_view>

#include "common/reserved_keys.h"

namespace whale::gateway {

// Follows the reserved prefix.
inline constexpr char kScriptKeyTag = 's';

// The key of all scripts whose SHA-1 begins with this hexadecimal digit, in
// lower case. With only 16 keys, nobody has to list them, which would visit all
// keys of the cluster, and their size has a bound that no gateway must count.
inline std::string ScriptKey(char first_digit) {
  return std::string(kReservedPrefix) + kScriptKeyTag + first_digit;
}

constexpr bool IsScriptKey(std::string_view key) {
  return IsReservedKey(key) &&
         key.substr(kReservedPrefix.size()).starts_with(kScriptKeyTag);
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_SCRIPT_KEYS_H_
