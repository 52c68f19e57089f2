#include "gateway/protocol/glob.h"

#include <algorithm>
#include <array>
#include <bitset>

#include "common/units.h"

namespace whale::gateway {
namespace {

constexpr size_t kByteValues = 256;
constexpr size_t kMaskBits = 64;
using ByteSet = std::bitset<kByteValues>;

// Bytes are in the order of signed characters, as in Redis.
size_t RankOf(char c) { return static_cast<unsigned char>(c) ^ 0x80U; }

ByteSet RangeOf(char first, char last) {
  const size_t low = std::min(RankOf(first), RankOf(last));
  const size_t high = std::max(RankOf(first), RankOf(last));
  return ~ByteSet() >> (kByteValues - 1 - (high - low)) << low;
}

// Takes the set at the front of `pattern`, after its bracket. A set without an
// end reaches to the end of the pattern.
ByteSet TakeSet(std::string_view* pattern) {
  const bool is_negated = pattern->starts_with('^');
  if (is_negated) pattern->remove_prefix(1);
  ByteSet set;
  while (!pattern->empty() && pattern->front() != ']') {
    if (pattern->front() == '\\' && pattern->size() > 1) {
      pattern->remove_prefix(1);
    }
    if (pattern->size() > 2 && (*pattern)[1] == '-') {
      set |= RangeOf(pattern->front(), (*pattern)[2]);
      pattern->remove_prefix(2);
    } else {
      set.set(RankOf(pattern->front()));
    }
    pattern->remove_prefix(1);
  }
  if (!pattern->empty()) pattern->remove_prefix(1);
  return is_negated ? ~set : set;
}

// Takes the element at the front of the pattern, which is no star.
ByteSet TakeElement(std::string_view* pattern) {
  char first = pattern->front();
  pattern->remove_prefix(1);
  if (first == '?') return ~ByteSet();
  if (first == '[') return TakeSet(pattern);
  if (first == '\\' && !pattern->empty()) {
    first = pattern->front();
    pattern->remove_prefix(1);
  }
  return ByteSet().set(RankOf(first));
}

uint64_t MaskOf(size_t position) { return uint64_t{1} << position % kMaskBits; }

}  // namespace

Glob::Glob(std::string_view pattern) {
  const size_t words = std::min(pattern.size(), kMaxKeyBytes) / kMaskBits + 1;
  stars_.resize(words);
  accept_.resize(kByteValues * words);
  while (!pattern.empty()) {
    if (pattern.front() == '*') {
      stars_[elements_ / kMaskBits] |= MaskOf(elements_);
      pattern.remove_prefix(1);
      continue;
    }
    if (++elements_ > kMaxKeyBytes) return;
    const ByteSet set = TakeElement(&pattern);
    for (size_t rank = 0; rank < kByteValues; ++rank) {
      if (set[rank]) {
        accept_[rank * words + elements_ / kMaskBits] |= MaskOf(elements_);
      }
    }
  }
  words_ = words;
}

bool Glob::Matches(std::string_view text) const {
  if (words_ == 0 || text.size() < elements_) return false;
  const size_t last = elements_ / kMaskBits;
  const uint64_t final_star = stars_[last] & MaskOf(elements_);
  std::array<uint64_t, kMaxKeyBytes / kMaskBits + 1> state = {1};
  for (const char c : text) {
    if ((state[last] & final_star) != 0) return true;
    const uint64_t* const accept = &accept_[RankOf(c) * words_];
    uint64_t carry = 0;
    for (size_t i = 0; i <= last; ++i) {
      const uint64_t before = state[i];
      state[i] = ((before << 1 | carry) & accept[i]) | (before & stars_[i]);
      carry = before >> (kMaskBits - 1);
    }
  }
  return (state[last] & MaskOf(elements_)) != 0;
}

}  // namespace whale::gateway
