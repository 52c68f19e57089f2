// Keeps values as bulk strings, in the order of their arrival, until a reply
// takes them in its own order. It spares a string for each value.
//
// Thread-safety: none.
#ifndef WHALE_GATEWAY_PROTOCOL_BULK_STRINGS_H_
#define WHALE_GATEWAY_PROTOCOL_BULK_STRINGS_H_

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "gateway/protocol/reply.h"

namespace whale::gateway {

// Commands on many keys fetch a longer value only once they have the memory.
inline constexpr size_t kMaxShortValueBytes = 40 * 1024;

class BulkStrings {
 public:
  static constexpr size_t kMaxFramingBytes = 16;

  struct Place {
    uint32_t offset = 0;
    uint32_t bytes = 0;  // 0: null
  };

  // Returns the end of the bulk string. REQUIRES: `out` has space for the value
  // and kMaxFramingBytes.
  [[gnu::always_inline]] static char* Write(std::string_view value, char* out) {
    *out++ = '$';
    out = std::to_chars(out, out + 10, static_cast<uint32_t>(value.size())).ptr;
    out = std::copy_n("\r\n", 2, out);
    out = std::copy(value.begin(), value.end(), out);
    return std::copy_n("\r\n", 2, out);
  }
  // `count`: how many values are expected in all.
  [[gnu::always_inline]] Place Add(std::string_view value, size_t count) {
    const size_t max_bytes = value.size() + kMaxFramingBytes;
    if (capacity_ - size_ < max_bytes) [[unlikely]] {
      Grow(max_bytes, count);
    }
    char* const begin = text_.get() + size_;
    const Place place{size_,
                      static_cast<uint32_t>(Write(value, begin) - begin)};
    size_ += place.bytes;
    return place;
  }
  [[gnu::always_inline]] void AppendTo(Reply& reply, Place place) const {
    if (place.bytes == 0) return reply.Null();
    reply.Append({text_.get() + place.offset, place.bytes});
  }
  size_t size() const { return size_; }
  // Frees the memory, since no budget counts that of idle connections.
  void Clear() { *this = {}; }

 private:
  [[gnu::noinline]] void Grow(size_t bytes, size_t count) {
    constexpr size_t kMaxGuessedBytes = 32 * 1024;
    capacity_ = std::max({size_ + bytes, size_t{2} * size_,
                          std::min(bytes * count, kMaxGuessedBytes)});
    auto larger = std::make_unique_for_overwrite<char[]>(capacity_);
    std::copy_n(text_.get(), size_, larger.get());
    text_ = std::move(larger);
  }

  std::unique_ptr<char[]> text_;
  uint32_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_BULK_STRINGS_H_
