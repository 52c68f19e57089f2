// Pages of scans as a server would make them, for tests.
#ifndef WHALE_CLIENT_TESTING_SCAN_PAGES_H_
#define WHALE_CLIENT_TESTING_SCAN_PAGES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "common/hash_range.h"
#include "proto/scan_page.h"
#include "proto/wire.h"
#include "whale/scan.h"

namespace whale::client {

// An entry with `value_bytes` and no `value` comes without its value.
inline std::string ScanPageOf(HashRange range,
                              const std::vector<ScanEntry>& entries,
                              uint16_t flags,
                              const std::string& dead_key = "") {
  const wire::ScanPage header{
      .first_hash = range.first,
      .last_hash = range.last,
      .entries = static_cast<uint32_t>(entries.size()),
      .flags = flags,
      .dead_key_bytes = static_cast<uint16_t>(dead_key.size())};
  std::string page(reinterpret_cast<const char*>(&header), sizeof(header));
  for (const ScanEntry& entry : entries) {
    const bool has_value = entry.value_bytes == 0;
    const bool has_ttl = entry.lifetime.has_value();
    const wire::ScanEntry head{
        .version = entry.version,
        .value_bytes = has_value ? static_cast<uint32_t>(entry.value.size())
                                 : entry.value_bytes,
        .key_bytes = static_cast<uint16_t>(entry.key.size()),
        .flags = static_cast<uint16_t>((has_value ? wire::kEntryHasValue : 0) |
                                       (has_ttl ? wire::kEntryHasTtl : 0))};
    page.append(reinterpret_cast<const char*>(&head), sizeof(head));
    page += entry.key;
    if (has_ttl) {
      const wire::ListedTtl ttl{
          .lifetime_ms = static_cast<uint64_t>(
              absl::ToInt64Milliseconds(*entry.lifetime))};
      page.append(reinterpret_cast<const char*>(&ttl), sizeof(ttl));
    }
    page += entry.value;
  }
  return page + dead_key;
}

inline std::vector<std::string> KeysOf(const ScanResult& result) {
  std::vector<std::string> keys;
  keys.reserve(result.entries.size());
  for (const ScanEntry& entry : result.entries) keys.push_back(entry.key);
  return keys;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_TESTING_SCAN_PAGES_H_
