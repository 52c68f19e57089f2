// Where the keys of Redis's numbered databases are stored.
//
// Database 0 is the cluster's ordinary key space, which the SDKs share. The
// others are reserved keys, so lists and counts of database 0 omit them. This
// is a stored format: see docs/internals/formats.md.
#ifndef WHALE_GATEWAY_STORE_DATABASE_KEYS_H_
#define WHALE_GATEWAY_STORE_DATABASE_KEYS_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "common/reserved_keys.h"
#include "common/units.h"

namespace whale::gateway {

// Databases are numbered from 0. Each `database` below is less than this.
inline constexpr int kDatabaseCount = 16;
// The reserved prefix, kDatabaseKeyTag, and the database's number as one byte.
inline constexpr size_t kDatabasePrefixBytes = kReservedPrefix.size() + 2;

// What the stored keys of all databases but 0 begin with.
inline std::string AllDatabasesPrefix() {
  return std::string(kReservedPrefix) + kDatabaseKeyTag;
}

// What precedes a client's key in the store. Empty for database 0.
inline std::string DatabasePrefix(int database) {
  if (database == 0) return {};
  return AllDatabasesPrefix() + static_cast<char>(database);
}

inline std::string StoredKey(int database, std::string_view key) {
  if (database == 0) return std::string(key);
  return DatabasePrefix(database).append(key);
}

// Returns the database and the key that StoredKey was given.
inline std::pair<int, std::string_view> SplitStoredKey(std::string_view key) {
  if (key.size() > kDatabasePrefixBytes && key.starts_with(kReservedPrefix) &&
      key[kReservedPrefix.size()] == kDatabaseKeyTag) {
    const int database =
        static_cast<unsigned char>(key[kDatabasePrefixBytes - 1]);
    if (database > 0 && database < kDatabaseCount) {
      return {database, key.substr(kDatabasePrefixBytes)};
    }
  }
  return {0, key};
}

constexpr size_t MaxKeyBytesIn(int database) {
  return kMaxKeyBytes - (database == 0 ? 0 : kDatabasePrefixBytes);
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_DATABASE_KEYS_H_
