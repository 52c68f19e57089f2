#include "bench/ycsb/properties.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "common/input_file.h"
#include "common/printable.h"
#include "common/status_macros.h"

namespace whale::bench::ycsb {
namespace {

constexpr size_t kMaxPropertiesBytes = 1 << 20;
constexpr std::string_view kBlanks = " \t\f";
constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";

std::string_view WithoutLeadingBlanks(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(kBlanks), text.size()));
}

std::string WithoutBlanks(std::string_view text) {
  text = WithoutLeadingBlanks(text);
  return std::string(text.substr(0, text.find_last_not_of(kBlanks) + 1));
}

// No property that counts has a character beyond 16 bits, so surrogates stay.
void AppendUtf8(uint32_t unit, std::string* text) {
  const auto append = [text](uint32_t byte) {
    text->push_back(static_cast<char>(byte));
  };
  if (unit < 0x80) return append(unit);
  if (unit < 0x800) {
    append(0xC0U | unit >> 6U);
  } else {
    append(0xE0U | unit >> 12U);
    append(0x80U | (unit >> 6U & 0x3FU));
  }
  append(0x80U | (unit & 0x3FU));
}

std::string DecodedText(std::string_view bytes) {
  const bool is_little_endian = bytes.starts_with("\xFF\xFE");
  if (!is_little_endian && !bytes.starts_with("\xFE\xFF")) {
    return std::string(bytes);
  }
  std::string text;
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    const uint32_t first = static_cast<uint8_t>(bytes[i]);
    const uint32_t second = static_cast<uint8_t>(bytes[i + 1]);
    AppendUtf8(is_little_endian ? second << 8U | first : first << 8U | second,
               &text);
  }
  return text;
}

// Takes a line and its end, and returns it without leading blanks.
std::string_view TakeLine(std::string_view* text) {
  const size_t end = std::min(text->find_first_of("\r\n"), text->size());
  std::string_view line = text->substr(0, end);
  text->remove_prefix(end);
  if (!text->empty()) text->remove_prefix(text->starts_with("\r\n") ? 2 : 1);
  // Files that were joined have a mark in the middle, and DOS ends with Ctrl-Z.
  while (line.starts_with(kUtf8Mark)) line.remove_prefix(kUtf8Mark.size());
  if (text->empty() && line.ends_with('\x1a')) line.remove_suffix(1);
  return WithoutLeadingBlanks(line);
}

bool Continues(std::string_view line) {
  return (line.size() - (line.find_last_not_of('\\') + 1)) % 2 == 1;
}

// Takes text up to the first of `stops` that is not escaped.
absl::StatusOr<std::string> TakeUnescaped(std::string_view* text,
                                          std::string_view stops) {
  constexpr std::string_view kLetters = "tnrf";
  constexpr std::string_view kControls = "\t\n\r\f";
  std::string taken;
  while (!text->empty() &&
         stops.find(text->front()) == std::string_view::npos) {
    const bool is_escaped = text->front() == '\\' && text->size() > 1;
    const char next = (*text)[is_escaped ? 1 : 0];
    text->remove_prefix(is_escaped ? 2 : 1);
    if (!is_escaped || next != 'u') {
      const size_t letter = kLetters.find(next);
      taken +=
          is_escaped && letter < kLetters.size() ? kControls[letter] : next;
      continue;
    }
    const std::string_view digits = text->substr(0, 4);
    uint32_t unit = 0;
    const char* const end =
        std::from_chars(digits.data(), digits.data() + digits.size(), unit, 16)
            .ptr;
    if (end - digits.data() != 4) {
      return absl::InvalidArgumentError(
          R"(\u needs four hexadecimal digits; write \\ for a backslash)");
    }
    AppendUtf8(unit, &taken);
    text->remove_prefix(4);
  }
  return taken;
}

absl::Status AddProperty(std::string_view line, const std::string& where,
                         Properties* properties) {
  if (line.find('\0') != std::string_view::npos) {
    return absl::InvalidArgumentError(
        "this is no text; save the file as UTF-8");
  }
  WHALE_ASSIGN_OR_RETURN(const std::string name,
                         TakeUnescaped(&line, "=: \t\f"));
  line = WithoutLeadingBlanks(line);
  if (line.starts_with('=') || line.starts_with(':')) line.remove_prefix(1);
  WHALE_ASSIGN_OR_RETURN(const std::string value, TakeUnescaped(&line, ""));
  (*properties)[name] = {.value = WithoutBlanks(value), .where = where};
  return absl::OkStatus();
}

}  // namespace

absl::Status ParseProperties(std::string_view bytes, const std::string& name,
                             Properties* properties) {
  const std::string decoded = DecodedText(bytes);
  std::string_view text = decoded;
  for (size_t number = 1; !text.empty(); ++number) {
    std::string_view part = TakeLine(&text);
    if (part.empty() || part.front() == '#' || part.front() == '!') continue;
    const std::string where = absl::StrCat(name, ", line ", number);
    std::string line;
    for (; Continues(part); ++number) {
      line += part.substr(0, part.size() - 1);
      part = TakeLine(&text);
    }
    line += part;
    if (line.empty()) continue;
    const absl::Status added = AddProperty(line, where, properties);
    if (!added.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat(where, ": ", added.message()));
    }
  }
  return absl::OkStatus();
}

absl::Status ReadProperties(const std::string& path, Properties* properties) {
  WHALE_ASSIGN_OR_RETURN(InputFile file, InputFile::OpenOrStandardInput(path));
  std::string bytes;
  std::array<char, 4096> buffer{};
  while (bytes.size() <= kMaxPropertiesBytes) {
    WHALE_ASSIGN_OR_RETURN(const size_t got,
                           file.Read(buffer.data(), buffer.size()));
    if (got == 0) return ParseProperties(bytes, file.name(), properties);
    bytes.append(buffer.data(), got);
  }
  return absl::InvalidArgumentError(absl::StrCat(
      file.name(), " is larger than 1 MiB; is it a workload file?"));
}

absl::Status SetProperty(std::string_view argument, Properties* properties) {
  const size_t equals = argument.find('=');
  if (equals == std::string_view::npos || equals == 0) {
    // What follows another separator is a value, and may be a password.
    const size_t end = argument.find_first_of("=: \t");
    return absl::InvalidArgumentError(absl::StrCat(
        "-p ", QuotedInput(argument.substr(0, end)),
        end == std::string_view::npos ? "" : "...", ": write NAME=VALUE"));
  }
  (*properties)[WithoutBlanks(argument.substr(0, equals))] = {
      .value = WithoutBlanks(argument.substr(equals + 1)), .where = "-p"};
  return absl::OkStatus();
}

}  // namespace whale::bench::ycsb
