#include "volume/core/layout.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "common/printable.h"
#include "common/reserved_keys.h"

namespace whale::volume {
namespace {

constexpr char kSlotTag = 's';
constexpr char kPageTag = 'p';
constexpr char kBeatTag = 'b';
constexpr size_t kMaxNameBytes = 128;
constexpr size_t kSlotNumberBytes = 2;
constexpr size_t kBornBytes = 8;
constexpr size_t kPageNumberBytes = 4;

std::string BeginKey(char tag, size_t name_bytes) {
  std::string key;
  key.reserve(kReservedPrefix.size() + 3 + name_bytes + kBornBytes +
              kPageNumberBytes);
  key.append(kReservedPrefix);
  key.push_back(kVolumeKeyTag);
  key.push_back(tag);
  return key;
}

void AppendBigEndian(uint64_t number, size_t bytes, std::string* key) {
  while (bytes-- > 0) key->push_back(static_cast<char>(number >> (8 * bytes)));
}

uint64_t FromBigEndian(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes)
    number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

}  // namespace

std::string Layout::HeadKey() const {
  return BeginKey(kVolumeHeadTag, name.size()) + name;
}

std::string Layout::BeatKey() const {
  return BeginKey(kBeatTag, name.size()) + name;
}

std::string Layout::SlotKey(uint64_t number) const {
  std::string key = BeginKey(kSlotTag, name.size());
  AppendBigEndian(number % slots, kSlotNumberBytes, &key);
  key.append(name);
  return key;
}

std::string Layout::PagesPrefix() const {
  return BeginKey(kPageTag, name.size()) + name + '/';
}

std::string Layout::PageKey(uint64_t born, uint64_t page) const {
  std::string key = PagesPrefix();
  AppendBigEndian(born, kBornBytes, &key);
  AppendBigEndian(page, kPageNumberBytes, &key);
  return key;
}

std::optional<PageName> Layout::ParsePageKey(std::string_view key) const {
  const std::string prefix = PagesPrefix();
  if (!key.starts_with(prefix) ||
      key.size() != prefix.size() + kBornBytes + kPageNumberBytes) {
    return std::nullopt;
  }
  key.remove_prefix(prefix.size());
  return PageName{.born = FromBigEndian(key.substr(0, kBornBytes)),
                  .number = FromBigEndian(key.substr(kBornBytes))};
}

absl::Status CheckName(std::string_view name) {
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-';
  };
  if (!name.empty() && name.size() <= kMaxNameBytes &&
      absl::ascii_isalnum(name.front()) &&
      std::all_of(name.begin(), name.end(), is_allowed)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      QuotedInput(name), " is no name of a volume: use 1 to ", kMaxNameBytes,
      " letters, digits, '.', '_' and '-', and begin with a letter or digit"));
}

std::string FirstSlotsPrefix() { return BeginKey(kSlotTag, 0) + '\0'; }

std::string_view NameInSlotKey(std::string_view key) {
  return key.substr(
      std::min(key.size(), kReservedPrefix.size() + 2 + kSlotNumberBytes));
}

}  // namespace whale::volume
