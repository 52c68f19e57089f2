#include "volume/core/data_map.h"

#include <algorithm>

namespace whale::volume {

std::vector<MappedRange> MapData(Journal* journal, uint64_t begin,
                                 uint64_t end) {
  constexpr int kMaxRuns = 256;
  const Census& census = journal->census();
  // Only the ranges of its pieces count.
  Extents data;
  uint64_t at = std::min(census.NextData(begin), end);
  for (int run = 0; run < kMaxRuns && at < end; ++run) {
    const uint64_t hole = census.NextHole(at, end);
    data.Assign({.offset = at, .bytes = hole - at});
    at = std::min(census.NextData(hole), end);
  }
  end = at;
  journal->Unfolded(begin, end).ForEachIn(begin, end, [&](const Piece& piece) {
    if (piece.data == nullptr) {
      data.Erase(piece.offset, piece.end());
    } else {
      data.Assign(piece);
    }
  });

  std::vector<MappedRange> ranges;
  at = begin;
  const auto extend = [&](uint64_t to, bool is_hole) {
    if (to == at) return;
    if (ranges.empty() || ranges.back().is_hole != is_hole) {
      ranges.push_back({.offset = at, .is_hole = is_hole});
    }
    ranges.back().bytes += to - at;
    at = to;
  };
  data.ForEachIn(begin, end, [&](const Piece& piece) {
    extend(piece.offset, /*is_hole=*/true);
    extend(piece.end(), /*is_hole=*/false);
  });
  extend(end, /*is_hole=*/true);
  return ranges;
}

}  // namespace whale::volume
