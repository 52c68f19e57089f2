// Lists of keys as clients see them: cursors, and the pages that servers send.
//
// Thread-safety: pure functions.
#ifndef WHALE_CLIENT_BASE_KEY_LIST_H_
#define WHALE_CLIENT_BASE_KEY_LIST_H_

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "proto/wire.h"

namespace whale::client {

// A cursor is a position as text, which a program may print and keep:
// "SHARD-PLACE-LSN" in hexadecimal. Empty: the beginning, or as a result the
// end.
std::string CursorTo(const wire::ListPosition& position);

// What a listing knows of splits (readers/list_walk.h). In a cursor, it follows
// the position: ".ROUTED", and ".CHILD-PLACE" for each start.
struct Coverage {
  uint32_t routed = 0;  // keys were placed on so many shards; 0: not known
  // By child: the keys before this place were listed at an ancestor.
  std::map<uint32_t, uint32_t> starts;
};
std::string CursorTo(const wire::ListPosition& position,
                     const Coverage& coverage);

// Returns nullopt if CursorTo cannot have made the text.
std::optional<wire::ListPosition> ParseCursor(std::string_view cursor,
                                              Coverage* coverage = nullptr);

// Returns true if the page has as many keys as it says, and nothing else.
bool IsKeyPage(std::string_view page);
// REQUIRES: IsKeyPage(page).
wire::ListPage HeaderOf(std::string_view page);
// Returns nullopt if the page lists its keys. REQUIRES: IsKeyPage(page).
std::optional<wire::KeyCount> CountIn(std::string_view page);
// The cursor behind the page. REQUIRES: IsKeyPage(page).
std::string CursorBehind(std::string_view page);

// A key of a page. It points into the page.
struct ListedEntry {
  wire::ListedKey listed{};
  std::string_view key;
  // These count if `listed.flags` has wire::kListedValue.
  std::string_view value;
  wire::ListedTtl ttl{};  // zeros: the key stays
};

// Calls `visit(const ListedEntry&)` for each key. REQUIRES: IsKeyPage(page).
template <typename Visitor>
void ForEachEntry(std::string_view page, Visitor&& visit) {
  if (CountIn(page)) return;
  const char* const end = page.data() + page.size();
  for (const char* at = page.data() + sizeof(wire::ListPage); at < end;) {
    ListedEntry entry;
    std::memcpy(&entry.listed, at, sizeof(entry.listed));
    at += sizeof(entry.listed);
    entry.key = {at, entry.listed.key_bytes};
    at += entry.key.size();
    if ((entry.listed.flags & wire::kListedTtl) != 0) {
      std::memcpy(&entry.ttl, at, sizeof(entry.ttl));
      at += sizeof(entry.ttl);
    }
    if ((entry.listed.flags & wire::kListedValue) != 0) {
      entry.value = {at, entry.listed.value_bytes};
      at += entry.value.size();
    }
    visit(entry);
  }
}

// Calls `visit(const wire::ListedKey&, std::string_view key)` for each key.
// REQUIRES: IsKeyPage(page).
template <typename Visitor>
void ForEachKey(std::string_view page, Visitor&& visit) {
  ForEachEntry(page, [&visit](const ListedEntry& entry) {
    visit(entry.listed, entry.key);
  });
}

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_KEY_LIST_H_
