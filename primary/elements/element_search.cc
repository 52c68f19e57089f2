#include "primary/elements/element_search.h"

#include <cstring>

namespace whale::primary {

void ElementSearch::Clear() {
  elements_.clear();
  found_.clear();
  by_name_.clear();
  marks_.reset();
}

// Names mostly differ at one of their ends.
inline size_t ElementSearch::MarkOf(std::string_view name) {
  uint32_t first = 0;
  uint32_t last = 0;
  if (name.size() >= sizeof(first)) {
    std::memcpy(&first, name.data(), sizeof(first));
    std::memcpy(&last, name.data() + name.size() - sizeof(last), sizeof(last));
  } else {
    for (const char byte : name) last = last << 8 | static_cast<uint8_t>(byte);
  }
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  return (uint64_t{first} << 32 | last) * kGoldenRatio /
         (UINT64_MAX / kMarks + 1);
}

size_t ElementSearch::Add(std::string_view name) {
  const auto [entry, is_new] = by_name_.try_emplace(name, elements_.size());
  if (is_new) elements_.push_back({.name = name});
  marks_[MarkOf(name)] = true;
  return entry->second;
}

bool ElementSearch::Note(std::string_view name, std::string_view value,
                         std::string_view stored) {
  const auto entry = by_name_.find(name);
  if (entry == by_name_.end()) return true;
  Element& element = elements_[entry->second];
  if (element.value) return false;
  element = {name, value, stored};
  found_.push_back(entry->second);
  return true;
}

std::optional<ElementSearch::Summary> ElementSearch::Run(
    std::string_view value) {
  Summary all;
  if (!wire::TakeType(&value, &all.type) ||
      !wire::TakeVarint(&value, &all.count) || all.count == 0) {
    return std::nullopt;
  }
  all.elements = value;
  const bool is_hash = all.type == wire::CollectionType::kHash;
  for (uint64_t left = all.count; left > 0; --left) {
    const char* const begin = value.data();
    std::string_view name;
    std::string_view content;
    if (!wire::TakeSized(&value, &name) ||
        (is_hash && !wire::TakeSized(&value, &content)) ||
        (marks_[MarkOf(name)] && !Note(name, content, {begin, value.data()}))) {
      return std::nullopt;
    }
  }
  if (!value.empty()) return std::nullopt;
  return all;
}

}  // namespace whale::primary
