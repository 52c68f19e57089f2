// The keys in which Whale keeps structures of its own, such as volumes.
//
// Servers store them like all keys, but leave them out of lists and counts
// unless a request asks for them. So no program that lists and deletes its keys
// destroys them. docs/internals/formats.md has the sub-prefixes.
#ifndef WHALE_COMMON_RESERVED_KEYS_H_
#define WHALE_COMMON_RESERVED_KEYS_H_

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"

namespace whale {

// No UTF-8 text begins like this, and no binary key does by chance.
inline constexpr std::string_view kReservedPrefix =
    "\xff"
    "whale\xff\x93\xd1\x8e\xb7\xe4\xa9\xc2\xf5/";
static_assert(kReservedPrefix.size() == 16);

// The byte after the prefix says whose key it is.
inline constexpr char kScriptKeyTag = 's';    // gateway/store/script_keys.h
inline constexpr char kDatabaseKeyTag = 'd';  // gateway/store/database_keys.h
inline constexpr char kVolumeKeyTag = 'v';
// In a volume's key, the next byte marks the head, and its name follows.
inline constexpr char kVolumeHeadTag = 'h';
// The head of a volume that was deleted is shorter.
inline constexpr size_t kLiveVolumeHeadBytes = 80;

constexpr bool IsReservedKey(std::string_view key) {
  return key.starts_with(kReservedPrefix);
}

constexpr bool IsScriptKey(std::string_view key) {
  return IsReservedKey(key) &&
         key.substr(kReservedPrefix.size()).starts_with(kScriptKeyTag);
}

constexpr bool IsDatabaseKey(std::string_view key) {
  return IsReservedKey(key) &&
         key.substr(kReservedPrefix.size()).starts_with(kDatabaseKeyTag);
}

constexpr bool IsVolumeKey(std::string_view key) {
  return IsReservedKey(key) &&
         key.substr(kReservedPrefix.size()).starts_with(kVolumeKeyTag);
}

// Refuses the keys that no command or gateway may write or delete by name:
// those of volumes. Servers cannot refuse them, because released programs write
// volumes by plain puts. Errors: kInvalidArgument.
inline absl::Status CheckOrdinaryKey(std::string_view key) {
  if (!IsVolumeKey(key)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the key is reserved for a volume, which this write would corrupt; use "
      "`whale volume`");
}

// There is one such key for each volume that exists.
constexpr bool IsLiveVolumeHead(std::string_view key, size_t value_bytes) {
  return value_bytes >= kLiveVolumeHeadBytes && IsVolumeKey(key) &&
         key.substr(kReservedPrefix.size() + 1).starts_with(kVolumeHeadTag);
}

}  // namespace whale

#endif  // WHALE_COMMON_RESERVED_KEYS_H_
