// Cursors of SCAN. Clients of Redis expect a number, and some keep it in a
// double, so it has less than 53 bits.
//
// Thread-safety: pure functions.
#ifndef WHALE_GATEWAY_PROTOCOL_SCAN_CURSOR_H_
#define WHALE_GATEWAY_PROTOCOL_SCAN_CURSOR_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/wire.h"

namespace whale::gateway {

inline constexpr uint64_t kScanCursorsPerShard = wire::kListEnd;

// The number of a cursor of Client::ListKeys that is not empty. Returns nullopt
// if it has none, because keys with the same hash are on both sides of it: go
// on to the next page.
std::optional<uint64_t> ScanCursorTo(std::string_view list_cursor);
// The cursor of a number. Numbers that no reply had lead to an error of
// ListKeys, or to any place of the list.
std::string ListCursorAt(uint64_t scan_cursor);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_SCAN_CURSOR_H_
