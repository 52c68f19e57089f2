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

// Takes adjacent escapes together, because two may form one character.
absl::Status TakeUtf16Escapes(std::string_view* text, std::string* taken) {
  std::u16string units;
  for (; text->starts_with("\\u"); text->remove_prefix(6)) {
    const std::string_view digits = text->substr(2, 4);
    uint16_t unit = 0;
    const char* const end =
        std::from_chars(digits.data(), digits.data() + digits.size(), unit, 16)
            .ptr;
    if (end - digits.data() != 4) {
      return absl::InvalidArgumentError(
          R"(\u needs four hexadecimal digits; write \\ for a backslash)");
    }
    units += static_cast<char16_t>(unit);
  }
  if (AppendUtf16(units, taken)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      R"(\u gives only half of a surrogate pair; add the other half)");
}

// Takes text up to the first of `stops` that is not escaped.
absl::StatusOr<std::string> TakeUnescaped(std::string_view* text,
                                          std::string_view stops) {
  constexpr std::string_view kLetters = "tnrf";
  constexpr std::string_view kControls = "\t\n\r\f";
  std::string taken;
  while (!text->empty() &&
         stops.find(text->front()) == std::string_view::npos) {
    if (text->starts_with("\\u")) {
      WHALE_RETURN_IF_ERROR(TakeUtf16Escapes(text, &taken));
      continue;
    }
    const bool is_escaped = text->front() == '\\' && text->size() > 1;
    const char next = (*text)[is_escaped ? 1 : 0];
    text->remove_prefix(is_escaped ? 2 : 1);
    const size_t letter = kLetters.find(next);
    taken += is_escaped && letter < kLetters.size() ? kControls[letter] : next;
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
  const absl::StatusOr<std::string> decoded = DecodeWholeText(bytes);
  if (!decoded.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(name, ": ", decoded.status().message()));
  }
  std::string_view text = *decoded;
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
