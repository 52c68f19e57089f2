// Finds and escapes the special bytes of a text format, and passes over the
// runs of ordinary bytes between them 16 at a time.
//
// A format names its special bytes with a generic lambda, such as
//
//   [](auto at) { return at[0] == '"' || at[0] < ' '; }
//
// `at[0]` is either one unsigned byte or a vector of them, so the lambda may
// only compare, and combine the results with && and ||.
//
// Thread-safety: pure functions.
#ifndef WHALE_TOOLS_RECORDS_BYTE_RUNS_H_
#define WHALE_TOOLS_RECORDS_BYTE_RUNS_H_

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "common/check.h"

namespace whale::tools {

// The `at` of a lambda, for 16 positions at once.
struct ByteVectors {
  using Vector = uint8_t __attribute__((vector_size(16)));

  Vector operator[](ptrdiff_t offset) const {
    Vector bytes;
    std::memcpy(&bytes, first + offset, sizeof(bytes));
    return bytes;
  }

  const uint8_t* first;
};

// Returns the number of bytes before the first special one, or text.size().
// REQUIRES: if `is_special` reads at[-N], there are N bytes before `text`.
template <typename IsSpecial>
size_t OrdinaryBytes(std::string_view text, IsSpecial is_special) {
  static_assert(std::endian::native == std::endian::little);
  constexpr size_t kStep = sizeof(ByteVectors::Vector);
  const auto* const bytes = reinterpret_cast<const uint8_t*>(text.data());
  size_t count = 0;
  for (; count + kStep <= text.size(); count += kStep) {
    const auto [low, high] = std::bit_cast<std::array<uint64_t, 2>>(
        is_special(ByteVectors{bytes + count}));
    if ((low | high) == 0) continue;
    return count + (low != 0 ? std::countr_zero(low) / 8
                             : 8 + std::countr_zero(high) / 8);
  }
  while (count < text.size() && !is_special(bytes + count)) ++count;
  return count;
}

// Writes each special byte as its escape.
template <typename IsSpecial>
class Escaper {
 public:
  // `escape_of(byte)` returns the std::string for a special byte.
  // REQUIRES: it has at most 7 bytes.
  template <typename EscapeOf>
  Escaper(IsSpecial is_special, EscapeOf escape_of) : is_special_(is_special) {
    for (size_t i = 0; i < spellings_.size(); ++i) {
      const auto byte = static_cast<uint8_t>(i);
      const std::string text = is_special(&byte)
                                   ? escape_of(byte)
                                   : std::string(1, static_cast<char>(byte));
      WHALE_CHECK(text.size() <= sizeof(Spelling::text));
      spellings_[i].size = text.copy(spellings_[i].text, text.size());
    }
  }

  void Append(std::string_view bytes, std::string* out) const {
    while (true) {
      const size_t run = OrdinaryBytes(bytes, is_special_);
      out->append(bytes.substr(0, run));
      if (run == bytes.size()) return;
      const std::string_view dense = bytes.substr(run, kDenseBytes);
      char escaped[kDenseBytes * sizeof(Spelling)];
      char* end = escaped;
      for (const char c : dense) {
        const Spelling& spelling = spellings_[static_cast<uint8_t>(c)];
        std::memcpy(end, &spelling, sizeof(spelling));
        end += spelling.size;
      }
      out->append(escaped, end - escaped);
      bytes.remove_prefix(run + dense.size());
    }
  }

 private:
  // Special bytes often come close together, as in a value that is JSON itself.
  // So after each run, this many bytes are converted without a branch.
  static constexpr size_t kDenseBytes = 32;

  struct Spelling {
    char text[7];
    uint8_t size;
  };

  IsSpecial is_special_;
  std::array<Spelling, 256> spellings_{};
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_BYTE_RUNS_H_
