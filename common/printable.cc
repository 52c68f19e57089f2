#include "common/printable.h"

#include <utf8.h>

#include <algorithm>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace whale {
namespace {

constexpr size_t kMaxQuotedBytes = 200;

struct CodePoint {
  uint32_t value = 0;
  size_t bytes = 0;  // 0: the text does not begin with UTF-8
};

// REQUIRES: `text` is not empty.
CodePoint FirstCodePoint(std::string_view text) {
  const char* const begin = text.data();
  const char* const end = begin + std::min<size_t>(text.size(), 4);
  if (utf8::find_invalid(begin, end) == begin) return {};
  const char* next = begin;
  const uint32_t value = utf8::unchecked::next(next);
  return {value, static_cast<size_t>(next - begin)};
}

// DEL, the C1 controls, line separators, and bidirectional overrides. JSON may
// contain these unescaped.
bool IsHighControl(uint32_t c) {
  return (c >= 0x7f && c <= 0x9f) || (c >= 0x2028 && c <= 0x202e) ||
         (c >= 0x2066 && c <= 0x2069);
}

std::string EscapeControls(std::string_view text, bool keeps_layout) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const CodePoint c = FirstCodePoint(text);
    const size_t bytes = c.bytes == 0 ? 1 : c.bytes;
    if (c.value == '\t' || c.value == '\n') {
      if (!keeps_layout) out += '\\';
      const char letter = c.value == '\t' ? 't' : 'n';
      out += keeps_layout ? text[0] : letter;
    } else if (c.value < 0x20) {
      absl::StrAppendFormat(&out, "\\x%02x", static_cast<uint8_t>(text[0]));
    } else if (IsHighControl(c.value)) {
      absl::StrAppendFormat(&out, "\\u%04x", c.value);
    } else {
      out.append(text.substr(0, bytes));
    }
    text.remove_prefix(bytes);
  }
  return out;
}

}  // namespace

std::string Printable(std::string_view bytes) {
  return EscapeControls(bytes, /*keeps_layout=*/true);
}

std::string PrintableLine(std::string_view bytes) {
  return EscapeControls(bytes, /*keeps_layout=*/false);
}

std::string Abridged(std::string_view text, size_t max_bytes) {
  if (text.size() <= max_bytes) return std::string(text);
  const size_t half = max_bytes / 2;
  return absl::StrCat(std::string(text.substr(0, half)), "[",
                      text.size() - 2 * half, " more bytes]",
                      std::string(text.substr(text.size() - half)));
}

std::string QuotedInput(std::string_view bytes) {
  return absl::StrCat("\"", PrintableLine(Abridged(bytes, kMaxQuotedBytes)),
                      "\"");
}

}  // namespace whale
