// A hash or a set, and its encoding as one typed value.
//
// This is a stored format: see docs/internals/formats.md.
//
// Thread-safety: none. Ownership: a collection only views the bytes that it was
// decoded from or given. They must outlive it.
#ifndef WHALE_GATEWAY_STORE_COLLECTION_H_
#define WHALE_GATEWAY_STORE_COLLECTION_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/prng.h"
#include "proto/elements.h"

namespace whale::gateway {

using wire::CollectionType;

class Collection {
 public:
  struct Element {
    std::string_view name;
    std::string_view value;  // empty in a set

    bool operator==(const Element&) const = default;
  };

  explicit Collection(CollectionType type) : type_(type) {}
  // Returns nullopt unless Encode can have returned these bytes. Does not look
  // for names that occur twice.
  static std::optional<Collection> Decode(std::string_view bytes);
  // REQUIRES: it is not empty.
  std::string Encode() const;

  CollectionType type() const { return type_; }
  size_t size() const { return elements_.size() - gaps_; }
  bool empty() const { return size() == 0; }
  size_t encoded_bytes() const;
  // In the order in which they were added.
  std::span<const Element> elements() const;
  // REQUIRES: it is not empty.
  const Element& Any(Prng& random) const;

  // Returns null if there is none. Valid until the next change or elements().
  const Element* Find(std::string_view name) const;
  // Returns true if the name is new.
  bool Put(std::string_view name, std::string_view value = {});
  // Returns how many names are new; or nullopt, with nothing changed, if the
  // encoding would be longer than `max_bytes`.
  std::optional<size_t> PutAll(std::span<const Element> elements,
                               size_t max_bytes);
  // Returns how many elements were removed.
  size_t Remove(std::span<const std::string_view> names);

 private:
  size_t BytesOf(const Element& element) const;

  CollectionType type_;
  // Removed ones leave gaps, until those are half of all.
  mutable std::vector<Element> elements_;
  mutable size_t gaps_ = 0;
  size_t element_bytes_ = 0;  // encoded
  // Positions by name. A few searches are cheaper than building it.
  mutable absl::flat_hash_map<std::string_view, size_t> index_;
  mutable uint32_t searches_ = 0;
};

// What TYPE replies for a typed value. The SDKs may store other types.
std::string_view TypeNameOf(std::string_view typed_value);
inline std::string_view TypeNameOf(CollectionType type) {
  return type == CollectionType::kHash ? "hash" : "set";
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_STORE_COLLECTION_H_
