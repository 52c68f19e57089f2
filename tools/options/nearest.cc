#include "tools/options/nearest.h"

#include <algorithm>
#include <cstdint>
#include <numeric>
#include <vector>

namespace whale::tools {

size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), 0);
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = diagonal + (a[i - 1] != b[j - 1]);
      diagonal = row[j];
      row[j] = std::min({replaced, row[j] + 1, row[j - 1] + 1});
    }
  }
  return row[b.size()];
}

std::string Nearest(std::string_view word,
                    const std::set<std::string>& candidates) {
  // In a short word, one edit makes another word: "set" and "get".
  const size_t max_edits = word.size() <= 3 ? 0 : word.size() / 3;
  const std::string_view first_part = word.substr(0, word.find('-') + 1);
  std::string best;
  size_t best_distance = SIZE_MAX;
  for (const std::string& candidate : candidates) {
    const size_t distance = EditDistance(word, candidate);
    const bool is_related =
        distance <= max_edits ||
        (word.size() > 1 && candidate.starts_with(word)) ||
        (!first_part.empty() && candidate.starts_with(first_part));
    if (is_related && distance < best_distance) {
      best = candidate;
      best_distance = distance;
    }
  }
  return best;
}

bool IsTypoOf(std::string_view word, std::string_view meant) {
  const size_t distance = EditDistance(word, meant);
  if (meant.size() <= 3) return distance == 0;
  const bool has_same_letters = std::ranges::is_permutation(word, meant);
  return distance <= (meant.size() >= 10 || has_same_letters ? 2 : 1);
}

}  // namespace whale::tools
