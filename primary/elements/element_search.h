// Finds some names in an encoded hash or set, with one pass over its bytes.
//
// Thread-safety: none. Ownership: it views the names and the value. Its memory
// is used again, so a few names need no allocation.
#ifndef WHALE_PRIMARY_ELEMENTS_ELEMENT_SEARCH_H_
#define WHALE_PRIMARY_ELEMENTS_ELEMENT_SEARCH_H_

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "proto/elements.h"

namespace whale::primary {

class ElementSearch {
 public:
  struct Element {
    std::string_view name;
    std::optional<std::string_view> value;  // nullopt: it is absent
    std::string_view stored;                // its bytes in the collection
  };
  struct Summary {
    wire::CollectionType type = wire::CollectionType::kHash;
    uint64_t count = 0;
    std::string_view elements;  // the bytes of all
  };

  void Clear();
  // Returns the name's index, which is the same for equal names.
  size_t Add(std::string_view name);
  // Returns nullopt if the value is no valid collection, or has one of the
  // names twice. Clients differ in which of the two they use.
  std::optional<Summary> Run(std::string_view value);

  std::span<Element> elements() { return elements_; }
  // The indexes of those that the value has, in its order.
  std::span<const size_t> found() const { return found_; }

 private:
  static constexpr size_t kMarks = 4096;

  static size_t MarkOf(std::string_view name);
  [[gnu::noinline]] bool Note(std::string_view name, std::string_view value,
                              std::string_view stored);

  std::vector<Element> elements_;
  std::vector<size_t> found_;
  absl::flat_hash_map<std::string_view, size_t> by_name_;
  std::bitset<kMarks> marks_;  // spare most other names the map
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ELEMENTS_ELEMENT_SEARCH_H_
