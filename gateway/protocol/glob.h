// Patterns of names, as KEYS, SCAN and CONFIG GET have them.
#ifndef WHALE_GATEWAY_PROTOCOL_GLOB_H_
#define WHALE_GATEWAY_PROTOCOL_GLOB_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace whale::gateway {

// `*` stands for any bytes, `?` for one, [abc], [a-z] and [^a] for one of a
// set. A backslash protects the next byte.
//
// Matching runs all positions of the pattern at once, as bits (Shift-And). It
// takes at most 65 steps for each byte of the text, whatever the pattern. A
// pattern that needs more bytes than a key can have matches nothing.
//
// Thread-safety: does not change after construction.
class Glob {
 public:
  explicit Glob(std::string_view pattern);

  bool Matches(std::string_view text) const;

 private:
  // Bit i of a mask: the first i elements, not counting stars, have matched.
  size_t elements_ = 0;
  size_t words_ = 0;              // of a mask; 0: nothing matches
  std::vector<uint64_t> stars_;   // a star follows the element
  std::vector<uint64_t> accept_;  // for each byte: the element takes it
};

inline bool MatchesGlob(std::string_view pattern, std::string_view text) {
  return Glob(pattern).Matches(text);
}

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_GLOB_H_
