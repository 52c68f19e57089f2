#include "gateway/protocol/scan_cursor.h"

#include "client/base/key_list.h"

namespace whale::gateway {

std::optional<uint64_t> ScanCursorTo(std::string_view list_cursor) {
  const auto position = client::ParseCursor(list_cursor);
  if (!position || position->after != 0) return std::nullopt;
  return position->shard * kScanCursorsPerShard + position->place;
}

std::string ListCursorAt(uint64_t scan_cursor) {
  return client::CursorTo(
      {.place = static_cast<uint32_t>(scan_cursor % kScanCursorsPerShard),
       .shard = static_cast<uint16_t>(scan_cursor / kScanCursorsPerShard)});
}

}  // namespace whale::gateway
