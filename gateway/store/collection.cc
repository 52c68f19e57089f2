#include "gateway/store/collection.h"

#include <algorithm>
#include <utility>

namespace whale::gateway {
namespace {

constexpr uint32_t kMaxLinearSearches = 16;

// The name of a gap points here.
constexpr char kGap[1] = {};

bool IsGap(const Collection::Element& element) {
  return element.name.data() == kGap;
}

bool BeginsAs(std::string_view bytes, CollectionType type) {
  return bytes.starts_with(static_cast<char>(type));
}

}  // namespace

std::optional<Collection> Collection::Decode(std::string_view bytes) {
  const bool is_hash = BeginsAs(bytes, CollectionType::kHash);
  if (!is_hash && !BeginsAs(bytes, CollectionType::kSet)) return std::nullopt;
  bytes.remove_prefix(1);
  size_t count = 0;
  if (!wire::TakeVarint(&bytes, &count) || count == 0 || count > bytes.size()) {
    return std::nullopt;
  }
  Collection decoded(is_hash ? CollectionType::kHash : CollectionType::kSet);
  decoded.element_bytes_ = bytes.size();
  decoded.elements_.reserve(count + 1);  // most changes add one
  decoded.elements_.resize(count);
  for (Element& element : decoded.elements_) {
    if (!wire::TakeSized(&bytes, &element.name) ||
        (is_hash && !wire::TakeSized(&bytes, &element.value))) {
      return std::nullopt;
    }
  }
  if (!bytes.empty()) return std::nullopt;
  return decoded;
}

std::string Collection::Encode() const {
  std::string bytes(1, static_cast<char>(type_));
  bytes.reserve(encoded_bytes());
  wire::AppendVarint(size(), &bytes);
  for (const Element& element : elements_) {
    if (IsGap(element)) continue;
    wire::AppendSized(element.name, &bytes);
    if (type_ == CollectionType::kHash)
      wire::AppendSized(element.value, &bytes);
  }
  return bytes;
}

size_t Collection::BytesOf(const Element& element) const {
  const size_t name =
      wire::VarintBytes(element.name.size()) + element.name.size();
  if (type_ == CollectionType::kSet) return name;
  return name + wire::VarintBytes(element.value.size()) + element.value.size();
}

size_t Collection::encoded_bytes() const {
  return 1 + wire::VarintBytes(size()) + element_bytes_;
}

std::span<const Collection::Element> Collection::elements() const {
  if (std::exchange(gaps_, 0) > 0) {
    std::erase_if(elements_, &IsGap);
    index_.clear();
  }
  return elements_;
}

const Collection::Element& Collection::Any(Prng& random) const {
  while (true) {
    const Element& element = elements_[random.Below(elements_.size())];
    if (!IsGap(element)) return element;
  }
}

const Collection::Element* Collection::Find(std::string_view name) const {
  if (searches_ < kMaxLinearSearches) {
    ++searches_;
    const auto found = std::ranges::find_if(elements_, [name](const auto& at) {
      return at.name == name && !IsGap(at);
    });
    return found == elements_.end() ? nullptr : &*found;
  }
  if (index_.empty()) {
    index_.reserve(size());
    for (size_t i = 0; i < elements_.size(); ++i) {
      if (!IsGap(elements_[i])) index_.emplace(elements_[i].name, i);
    }
  }
  const auto found = index_.find(name);
  return found == index_.end() ? nullptr : &elements_[found->second];
}

bool Collection::Put(std::string_view name, std::string_view value) {
  element_bytes_ += BytesOf({name, value});
  if (const Element* const found = Find(name)) {
    element_bytes_ -= BytesOf(*found);
    elements_[found - elements_.data()].value = value;
    return false;
  }
  if (!index_.empty()) index_.emplace(name, elements_.size());
  elements_.push_back({name, value});
  return true;
}

std::optional<size_t> Collection::PutAll(std::span<const Element> elements,
                                         size_t max_bytes) {
  std::vector<Element> replaced;
  std::vector<std::string_view> added;
  for (const Element& element : elements) {
    if (const Element* const old = Find(element.name)) replaced.push_back(*old);
    if (Put(element.name, element.value)) added.push_back(element.name);
  }
  if (encoded_bytes() <= max_bytes) return added.size();
  for (; !replaced.empty(); replaced.pop_back()) {
    Put(replaced.back().name, replaced.back().value);
  }
  Remove(added);
  return std::nullopt;
}

size_t Collection::Remove(std::span<const std::string_view> names) {
  const size_t before = size();
  for (const std::string_view name : names) {
    const Element* const found = Find(name);
    if (found == nullptr) continue;
    element_bytes_ -= BytesOf(*found);
    index_.erase(name);
    elements_[found - elements_.data()] = {{kGap, kGap}};
    ++gaps_;
  }
  if (gaps_ > size()) elements();
  return before - size();
}

std::string_view TypeNameOf(std::string_view typed_value) {
  if (BeginsAs(typed_value, CollectionType::kHash)) return "hash";
  return BeginsAs(typed_value, CollectionType::kSet) ? "set" : "unknown";
}

}  // namespace whale::gateway
