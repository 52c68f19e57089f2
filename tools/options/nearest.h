// "Did you mean ...?"
#ifndef WHALE_TOOLS_OPTIONS_NEAREST_H_
#define WHALE_TOOLS_OPTIONS_NEAREST_H_

#include <set>
#include <string>
#include <string_view>

namespace whale::tools {

// Insertions, deletions and replacements that turn one into the other.
size_t EditDistance(std::string_view a, std::string_view b);

// The candidate that `word` probably means: one that it abbreviates, that is a
// few edits away, or that has the same first part ("pool-size" for
// "pool-bytes"). Empty if there is none, since a wrong guess misleads.
std::string Nearest(std::string_view word,
                    const std::set<std::string>& candidates);

// Returns true if `word` is `meant` with a typing mistake. It is stricter than
// Nearest, for words that need not mean any candidate.
bool IsTypoOf(std::string_view word, std::string_view meant);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_OPTIONS_NEAREST_H_
