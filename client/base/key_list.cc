#include "client/base/key_list.h"

#include <charconv>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"

namespace whale::client {
namespace {

// Takes a hexadecimal number up to `most`, and `end` behind it if that is not
// 0.
std::optional<uint64_t> TakeNumber(std::string_view* text, uint64_t most,
                                   char end) {
  uint64_t number = 0;
  const char* const last = text->data() + text->size();
  const auto [next, error] = std::from_chars(text->data(), last, number, 16);
  if (error != std::errc() || number > most) return std::nullopt;
  text->remove_prefix(next - text->data());
  if (end == 0) return number;
  if (!text->starts_with(end)) return std::nullopt;
  text->remove_prefix(1);
  return number;
}

bool TakeDot(std::string_view* text) {
  if (!text->starts_with('.')) return false;
  text->remove_prefix(1);
  return true;
}

bool ParseCoverage(std::string_view text, Coverage* coverage) {
  if (!TakeDot(&text)) return false;
  coverage->routed = TakeNumber(&text, UINT16_MAX + 1, 0).value_or(0);
  while (TakeDot(&text)) {
    const auto child = TakeNumber(&text, UINT16_MAX, '-');
    const auto place = TakeNumber(&text, wire::kListEnd, 0);
    if (!child || !place) return false;
    coverage->starts[*child] = *place;
  }
  return coverage->routed != 0 && text.empty();
}

}  // namespace

wire::ListPage HeaderOf(std::string_view page) {
  wire::ListPage header;
  std::memcpy(&header, page.data(), sizeof(header));
  return header;
}

std::string CursorTo(const wire::ListPosition& position,
                     const Coverage& coverage) {
  std::string cursor = CursorTo(position);
  if (cursor.empty()) return cursor;
  absl::StrAppend(&cursor, ".", absl::Hex(coverage.routed));
  for (const auto& [child, place] : coverage.starts) {
    absl::StrAppend(&cursor, ".", absl::Hex(child), "-", absl::Hex(place));
  }
  return cursor;
}

std::string CursorTo(const wire::ListPosition& position) {
  if (position.place >= wire::kListEnd) return "";
  return absl::StrCat(absl::Hex(position.shard), "-", absl::Hex(position.place),
                      "-", absl::Hex(position.after));
}

std::optional<wire::ListPosition> ParseCursor(std::string_view cursor,
                                              Coverage* coverage) {
  if (cursor.empty()) return wire::ListPosition{};
  const auto shard = TakeNumber(&cursor, UINT16_MAX, '-');
  if (!shard) return std::nullopt;
  const auto place = TakeNumber(&cursor, wire::kListEnd - 1, '-');
  if (!place) return std::nullopt;
  const auto after = TakeNumber(&cursor, UINT64_MAX, 0);
  if (!after) return std::nullopt;
  if (!cursor.empty()) {
    Coverage parsed;
    if (!ParseCoverage(cursor, &parsed)) return std::nullopt;
    if (coverage != nullptr) *coverage = std::move(parsed);
  }
  return wire::ListPosition{.after = *after,
                            .place = static_cast<uint32_t>(*place),
                            .shard = static_cast<uint16_t>(*shard)};
}

bool IsKeyPage(std::string_view page) {
  if (page.size() < sizeof(wire::ListPage)) return false;
  const uint32_t keys = HeaderOf(page).keys;
  size_t at = sizeof(wire::ListPage);
  if (HeaderOf(page).has_count != 0) {
    return keys == 0 && page.size() == at + sizeof(wire::KeyCount);
  }
  for (uint32_t i = 0; i < keys; ++i) {
    wire::ListedKey listed;
    if (page.size() - at < sizeof(listed)) return false;
    std::memcpy(&listed, page.data() + at, sizeof(listed));
    if (page.size() - at < wire::EntryBytes(listed)) return false;
    at += wire::EntryBytes(listed);
  }
  return at == page.size();
}

std::optional<wire::KeyCount> CountIn(std::string_view page) {
  if (HeaderOf(page).has_count == 0) return std::nullopt;
  wire::KeyCount count;
  std::memcpy(&count, page.data() + sizeof(wire::ListPage), sizeof(count));
  return count;
}

std::string CursorBehind(std::string_view page) {
  return CursorTo(HeaderOf(page).next);
}

}  // namespace whale::client
