// How often this process has taken a branch of common/rare_branch.h.
#ifndef WHALE_SIM_RARE_HITS_H_
#define WHALE_SIM_RARE_HITS_H_

#include <cstdint>
#include <string_view>

#include "common/check.h"
#include "common/rare_branch.h"

namespace whale::sim {

// REQUIRES: the program has a branch of this name.
inline uint64_t HitsOf(std::string_view branch) {
  bool exists = false;
  uint64_t count = 0;
  RareBranchMark::ForEach([&](std::string_view name, uint64_t hits) {
    if (name != branch) return;
    exists = true;
    count = hits;
  });
  WHALE_CHECK(exists);
  return count;
}

}  // namespace whale::sim

#endif  // WHALE_SIM_RARE_HITS_H_
