// Walks over an index in an order that only the keys' hashes decide.

#include <algorithm>
#include <array>
#include <span>
#include <vector>

#include "logstore/index.h"

namespace whale::logstore {
namespace {

constexpr int kHalfBits = 11;

// Bit i of the index is bit kHalfBits - 1 - i of the element.
constexpr auto kReversedHalves = [] {
  std::array<uint16_t, 1 << kHalfBits> reversed{};
  for (size_t i = 1; i < reversed.size(); ++i) {
    reversed[i] = static_cast<uint16_t>(reversed[i >> 1] >> 1 |
                                        (i & 1) << (kHalfBits - 1));
  }
  return reversed;
}();

// Reverses the lowest 2 * kHalfBits bits, and drops the others.
uint32_t Reversed(uint32_t bits) {
  constexpr uint32_t kHalf = (1u << kHalfBits) - 1;
  return uint32_t{kReversedHalves[bits & kHalf]} << kHalfBits |
         kReversedHalves[bits >> kHalfBits & kHalf];
}

}  // namespace

// The lowest hash bit counts most, because a page splits by the next higher
// one: so the places of a page stay together however far the directory has
// grown.
uint32_t Index::PositionOf(uint32_t bits) {
  static_assert(kMaxDepth == 2 * kHalfBits);
  return Reversed(bits) << (kHashBits - kMaxDepth) | bits >> kMaxDepth;
}

std::vector<Index::Walked> Index::NextPage(Cursor* cursor) const {
  std::vector<Walked> found = WalkPage(cursor, /*skips_marked=*/false);
  std::sort(found.begin(), found.end(),
            [](const Walked& a, const Walked& b) { return IsBefore(a, b); });
  return found;
}

std::vector<Index::Walked> Index::WalkPage(Cursor* cursor,
                                           bool skips_marked) const {
  const Cursor from = *cursor;
  const Page* page = PageOf(Reversed(from.position >> (kHashBits - kMaxDepth)));
  const PageInfo info = InfoOf(page);
  const int rest = kHashBits - info.depth;
  const uint32_t end = ((from.position >> rest) + 1) << rest;

  // Which entries are wanted is chance, so they are chosen without a branch for
  // each. If the page's bit is 0, a free entry would look like an unmarked one.
  // Subtracting 1 sets the bit in a free entry, and changes it in no other.
  const bool wants_all = !skips_marked || info.depth == 0;
  const Entry mask = wants_all ? ~Entry{0} : kMarkBit;
  const Entry seeks_zero = !wants_all && (info.low & 1) == 0 ? 1 : 0;
  const auto wanted = [mask, seeks_zero](Entry entry) {
    return ((entry - seeks_zero) ^ -seeks_zero) & mask;
  };
  std::array<Entry, kPageEntries> chosen;
  size_t count = 0;
  for (const auto& line : page->lines) {
    Entry any = 0;
#pragma GCC unroll 8
    for (const Entry entry : line) any |= wanted(entry);
    if (any == 0) continue;
    for (const Entry entry : line) {
      chosen[count] = entry;
      count += wanted(entry) != 0 ? 1 : 0;
    }
  }

  std::vector<Walked> found(count + overflow_.size());
  Walked* next = found.data();
  const auto add = [&](uint32_t bits, const RecordHeader* record) {
    const uint32_t position = PositionOf(bits);
    if (position < from.position || position >= end) return;
    if (position == from.position && record->lsn <= from.lsn) return;
    *next++ = {.position = position, .record = record};
  };
  for (const Entry entry : std::span(chosen).first(count)) {
    add(BitsOf(Unmarked(entry, info)), RecordOf(entry));
  }
  for (const auto& [hash, entry] : overflow_) {
    add(StoredBits(hash), RecordOf(entry));
  }
  found.resize(next - found.data());
  *cursor = {.position = end};
  return found;
}

}  // namespace whale::logstore
