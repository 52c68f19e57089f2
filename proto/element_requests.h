// The requests about some elements of a hash or set.
//
//   the value of a kEdit:    the type; then for each edit: Edit, count, and so
//                            many names, each with a value if HasValues
//   its reply:               for each edit, its number as a uint64
//   the value of a kSelect:  names
//   its reply:               the type, the count of all elements, the value's
//                            length; then for each name, as far as they fit:
//                            0 if it is absent, else 1 and its value
//
// Numbers are varints, and texts are sized (proto/elements.h). The edits of a
// request take effect in their order, all or none. kNotFound: none changes
// anything, so all numbers are 0. An empty reply to a kSelect: only a get can
// tell what the key has. A kSelect may grant a buffer for its reply, as a get.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_ELEMENT_REQUESTS_H_
#define WHALE_PROTO_ELEMENT_REQUESTS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/units.h"
#include "proto/elements.h"

namespace whale::wire {

enum class Edit : char {
  kPut = 'p',          // its number: how many names are new
  kPutIfAbsent = 'n',  // likewise
  kRemove = 'r',       // how many were there
  kIncrement = 'i',    // of a hash's field by a decimal value: the sum
};

// In one request of either kind.
inline constexpr size_t kMaxNames = 1024;
// Sessions keep the reply for retries, as they keep an old value.
inline constexpr size_t kMaxEditReplyBytes = kMaxOldValueBytes;
// So many bytes of names fit into a message beside any key.
inline constexpr size_t kMaxSelectBytes = 4000;

constexpr bool HasValues(CollectionType type, Edit edit) {
  return type == CollectionType::kHash && edit != Edit::kRemove;
}

// `words`: the names, each followed by its value if the edit has values.
// REQUIRES: `edits` is empty, or of this type.
inline void AppendEdit(CollectionType type, Edit edit,
                       std::span<const std::string_view> words,
                       std::string* edits) {
  if (edits->empty()) edits->push_back(static_cast<char>(type));
  edits->push_back(static_cast<char>(edit));
  AppendVarint(words.size() / (HasValues(type, edit) ? 2 : 1), edits);
  for (const std::string_view word : words) AppendSized(word, edits);
}

inline std::optional<int64_t> TakeEditNumber(std::string_view* reply) {
  uint64_t number = 0;
  if (!TakeVarint(reply, &number, kMaxVarintBytes)) return std::nullopt;
  return static_cast<int64_t>(number);
}

// The reply to a kSelect, whose bytes it views.
struct Selection {
  // Returns nullopt if the reply is empty or malformed.
  static std::optional<Selection> Parse(std::string_view reply) {
    Selection parsed;
    if (!TakeType(&reply, &parsed.type) || !TakeVarint(&reply, &parsed.count) ||
        !TakeVarint(&reply, &parsed.value_bytes)) {
      return std::nullopt;
    }
    for (uint64_t exists = 0; !reply.empty();) {
      std::optional<std::string_view>& value = parsed.values.emplace_back();
      if (!TakeVarint(&reply, &exists) ||
          (exists != 0 && !TakeSized(&reply, &value.emplace()))) {
        return std::nullopt;
      }
    }
    return parsed;
  }

  CollectionType type = CollectionType::kHash;
  uint64_t count = 0;
  uint64_t value_bytes = 0;
  std::vector<std::optional<std::string_view>> values;  // of the first names
};

}  // namespace whale::wire

#endif  // WHALE_PROTO_ELEMENT_REQUESTS_H_
