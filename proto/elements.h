// The encoding of a hash or set as one typed value.
//
// This is a stored format: see docs/internals/formats.md. Any client can store
// any bytes as a typed value, so readers trust nothing.
//
// Thread-safety: pure functions.
#ifndef WHALE_PROTO_ELEMENTS_H_
#define WHALE_PROTO_ELEMENTS_H_

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace whale::wire {

// The first byte of a typed value.
enum class CollectionType : char { kHash = 'h', kSet = 's' };

// Enough for any length in a value, and for any 64 bits.
inline constexpr size_t kMaxLengthBytes = 4;
inline constexpr size_t kMaxVarintBytes = 10;

constexpr size_t VarintBytes(uint64_t number) {
  return (std::bit_width(number | 1) + 6) / 7;
}
constexpr size_t SizedBytes(std::string_view text) {
  return VarintBytes(text.size()) + text.size();
}

inline void AppendVarint(uint64_t number, std::string* bytes) {
  for (; number >= 0x80; number >>= 7) {
    bytes->push_back(static_cast<char>(number | 0x80));
  }
  bytes->push_back(static_cast<char>(number));
}
inline void AppendSized(std::string_view text, std::string* bytes) {
  AppendVarint(text.size(), bytes);
  bytes->append(text);
}

// These remove what they read from `bytes`, and return false if it is not
// there. Only the shortest form of a number is valid.
inline bool TakeVarint(std::string_view* bytes, uint64_t* number,
                       size_t max_bytes = kMaxLengthBytes) {
  *number = 0;
  for (size_t i = 0; i < std::min(bytes->size(), max_bytes); ++i) {
    const auto byte = static_cast<unsigned char>((*bytes)[i]);
    *number |= uint64_t{byte & 0x7fU} << (7 * i);
    if (byte < 0x80) {
      bytes->remove_prefix(i + 1);
      return i == 0 || byte != 0;
    }
  }
  return false;
}

[[gnu::always_inline]] inline bool TakeSized(std::string_view* bytes,
                                             std::string_view* text) {
  if (bytes->empty()) return false;
  uint64_t size = static_cast<unsigned char>(bytes->front());
  if (size < 0x80) [[likely]] {
    bytes->remove_prefix(1);
  } else if (!TakeVarint(bytes, &size)) {
    return false;
  }
  if (size > bytes->size()) return false;
  *text = {bytes->data(), size};
  bytes->remove_prefix(size);
  return true;
}

inline bool TakeType(std::string_view* bytes, CollectionType* type) {
  if (bytes->empty()) return false;
  *type = static_cast<CollectionType>(bytes->front());
  bytes->remove_prefix(1);
  return *type == CollectionType::kHash || *type == CollectionType::kSet;
}

}  // namespace whale::wire

#endif  // WHALE_PROTO_ELEMENTS_H_
