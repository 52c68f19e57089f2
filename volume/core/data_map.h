// Where a writer's volume has data, and where only zeros.
#ifndef WHALE_VOLUME_CORE_DATA_MAP_H_
#define WHALE_VOLUME_CORE_DATA_MAP_H_

#include <cstdint>
#include <vector>

#include "volume/core/journal.h"

namespace whale::volume {

struct MappedRange {
  uint64_t offset = 0;
  uint64_t bytes = 0;
  bool is_hole = false;  // else it may have data, or is lost

  bool operator==(const MappedRange&) const = default;
};

// Returns adjacent ranges from `begin` on. Their number is limited, so they may
// stop before `end`. Finds holes once the journal's census is complete.
// REQUIRES: journal->can_read().
std::vector<MappedRange> MapData(Journal* journal, uint64_t begin,
                                 uint64_t end);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CORE_DATA_MAP_H_
