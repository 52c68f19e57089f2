// Reads a page of an ordered scan (proto/scan_page.h).
//
// Thread-safety: none. Ownership: all views point into the page.
#ifndef WHALE_CLIENT_BASE_SCAN_PAGE_H_
#define WHALE_CLIENT_BASE_SCAN_PAGE_H_

#include <cstring>
#include <memory>
#include <optional>
#include <string_view>

#include "common/hash_range.h"
#include "common/units.h"
#include "proto/scan_page.h"
#include "proto/wire.h"

namespace whale::client {

struct PageEntry {
  // Returns the length of the entry in its page.
  size_t bytes() const {
    return sizeof(header) + key.size() + ttl_bytes() + value.size();
  }
  size_t ttl_bytes() const {
    return (header.flags & wire::kEntryHasTtl) != 0 ? sizeof(wire::ListedTtl)
                                                    : 0;
  }
  // Returns zeros if the entry has none.
  wire::ListedTtl ttl() const {
    wire::ListedTtl found = {};
    if (ttl_bytes() != 0) {
      std::memcpy(&found, std::to_address(key.end()), sizeof(found));
    }
    return found;
  }

  wire::ScanEntry header = {};
  std::string_view key;
  std::string_view value;  // empty without wire::kEntryHasValue
};

// Returns the entry with which `bytes` begin, or nullopt if there is none.
inline std::optional<PageEntry> FirstEntryOf(std::string_view bytes) {
  PageEntry entry;
  if (bytes.size() < sizeof(entry.header)) return std::nullopt;
  std::memcpy(&entry.header, bytes.data(), sizeof(entry.header));
  bytes.remove_prefix(sizeof(entry.header));
  const size_t key_bytes = entry.header.key_bytes;
  const size_t value_bytes = (entry.header.flags & wire::kEntryHasValue) != 0
                                 ? entry.header.value_bytes
                                 : 0;
  const size_t value_at = key_bytes + entry.ttl_bytes();
  if (bytes.size() < value_at + value_bytes) return std::nullopt;
  entry.key = bytes.substr(0, key_bytes);
  entry.value = bytes.substr(value_at, value_bytes);
  return entry;
}

struct PageView {
  HashRange range() const { return {header.first_hash, header.last_hash}; }
  bool Has(uint16_t flag) const { return (header.flags & flag) != 0; }

  wire::ScanPage header = {};
  std::string_view entries;
  std::string_view last_key;  // of an entry, or the dead one
};

// Returns nullopt unless the page is well-formed, its keys ascend from `start`
// on, and it takes the scan forward.
inline std::optional<PageView> ReadScanPage(std::string_view bytes,
                                            std::string_view start) {
  PageView page;
  if (bytes.size() < sizeof(page.header)) return std::nullopt;
  std::memcpy(&page.header, bytes.data(), sizeof(page.header));
  bytes.remove_prefix(sizeof(page.header));
  page.entries = bytes;
  const auto take_key = [&page, start](std::string_view key) {
    const bool follows = page.last_key.empty() ? !key.empty() && key >= start
                                               : key > page.last_key;
    page.last_key = key;
    return follows && key.size() <= kMaxKeyBytes;
  };
  for (uint32_t i = 0; i < page.header.entries; ++i) {
    const std::optional<PageEntry> entry = FirstEntryOf(bytes);
    if (!entry || !take_key(entry->key)) return std::nullopt;
    bytes.remove_prefix(entry->bytes());
  }
  page.entries.remove_suffix(bytes.size());
  if (bytes.size() != page.header.dead_key_bytes ||
      (!bytes.empty() && !take_key(bytes)) ||
      (page.last_key.empty() &&
       !page.Has(wire::kScanEnded | wire::kScanNotSorted))) {
    return std::nullopt;
  }
  return page;
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_SCAN_PAGE_H_
