// Computes what a kEdit makes of a hash or set (proto/element_requests.h).
//
// The result has the bytes that a client would write after the same changes: an
// element keeps its place, and new ones go to the end.
//
// Thread-safety: none. Ownership: the result views the edits and the old value,
// so that only the log copies them. It is valid until the next Apply.
#ifndef WHALE_PRIMARY_ELEMENTS_EDITOR_H_
#define WHALE_PRIMARY_ELEMENTS_EDITOR_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "primary/elements/element_search.h"
#include "proto/element_requests.h"
#include "proto/wire.h"

namespace whale::primary {

class Editor {
 public:
  // `old`: the key's typed value, if it exists. Returns kOk, or why nothing may
  // be written. Each length in `edits` is read once, so a client that changes
  // its memory meanwhile spoils only its own names and values.
  wire::Result Apply(std::string_view edits,
                     std::optional<std::string_view> old);

  // The rest REQUIRES: it has returned kOk.
  // The new value; none if the last element is gone.
  std::span<const std::string_view> parts() const { return parts_; }
  std::string_view reply() const { return reply_; }
  // The last element was gone at some point, and with it the key's TTL.
  bool was_emptied() const { return was_emptied_; }

 private:
  // What an edit does to one name.
  struct Change {
    wire::Edit edit = wire::Edit::kPut;
    bool ends_edit = false;
    size_t element = 0;  // in `search_`
    std::string_view value;
    std::array<char, 20> sum = {};  // as text
  };

  wire::Result Parse(std::string_view edits);
  wire::Result ParseEdit(std::string_view* edits);
  // Adds to `number_`.
  wire::Result Perform(Change& change);
  wire::Result Increment(Change& change);
  void Set(const Change& change, std::optional<std::string_view> value);
  size_t BytesOf(const ElementSearch::Element& element) const;
  void Assemble(std::string_view old_elements);
  void AddLength(size_t length);
  void AddElement(const ElementSearch::Element& element);

  ElementSearch search_;
  wire::CollectionType type_ = wire::CollectionType::kHash;
  std::vector<Change> changes_;
  // By element: what has last put it at the end. Null: it has its old place.
  std::vector<const Change*> added_by_;
  uint64_t count_ = 0;
  size_t element_bytes_ = 0;
  int64_t number_ = 0;  // of the edit at hand
  bool is_changed_ = false;
  bool was_emptied_ = false;
  std::string lengths_;  // that `parts_` view
  std::vector<std::string_view> parts_;
  std::string reply_;
};

}  // namespace whale::primary

#endif  // WHALE_PRIMARY_ELEMENTS_EDITOR_H_
