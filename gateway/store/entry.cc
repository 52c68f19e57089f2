#include "gateway/store/entry.h"

#include "common/units.h"

namespace whale::gateway {

Entry Entry::Copy() const {
  if (!exists_) return Entry();
  return Entry({is_head() ? value_ : value(), version_, expiry_.lifetime,
                expiry_.at, is_typed_},
               omitted_bytes_);
}

const Collection* Entry::collection() const {
  WHALE_DCHECK(!is_head());
  if (decoded_ != nullptr) return &decoded_->collection;
  if (!is_typed_) return nullptr;
  std::forward_list<std::string> bytes;
  const std::string& encoded = bytes.emplace_front(std::move(value_));
  std::optional<Collection> decoded = Collection::Decode(encoded);
  if (!decoded) {
    value_ = std::move(bytes.front());
    return nullptr;
  }
  decoded_ = std::make_unique<Decoded>(
      Decoded{*std::move(decoded), std::move(bytes), encoded.size()});
  is_stale_ = true;
  return &decoded_->collection;
}

std::optional<size_t> Entry::PutElements(
    CollectionType type, std::vector<Collection::Element> elements) {
  // Encoding drops the bytes of replaced values.
  constexpr size_t kMaxUnusedBytes = 64 << 10;
  if (decoded_ != nullptr &&
      decoded_->kept_bytes > 2 * value_bytes() + kMaxUnusedBytes) {
    value();
    decoded_.reset();
  }
  if (collection() == nullptr) {
    decoded_ = std::make_unique<Decoded>(Decoded{Collection(type)});
  }
  for (Collection::Element& element : elements) {
    const std::string_view kept =
        decoded_->bytes.emplace_front(element.name).append(element.value);
    decoded_->kept_bytes += kept.size() + sizeof(std::string);
    element = {kept.substr(0, element.name.size()),
               kept.substr(element.name.size())};
  }
  const auto added = decoded_->collection.PutAll(elements, kMaxValueBytes);
  if (added && (*added > 0 || type == CollectionType::kHash)) {
    exists_ = is_typed_ = is_changed_ = is_stale_ = true;
  }
  if (!exists_) decoded_.reset();
  return added;
}

size_t Entry::RemoveElements(std::span<const std::string_view> names) {
  const size_t removed =
      collection() == nullptr ? 0 : decoded_->collection.Remove(names);
  if (removed == 0) return 0;
  is_changed_ = is_stale_ = true;
  if (decoded_->collection.empty()) Delete();
  return removed;
}

}  // namespace whale::gateway
