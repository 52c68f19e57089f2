// Volume::List for `whale volume list`, which also shows unfinished imports.
#ifndef WHALE_VOLUME_CATALOG_H_
#define WHALE_VOLUME_CATALOG_H_

#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "whale/client.h"
#include "whale/volume.h"

namespace whale::volume {

struct ListedName {
  VolumeInfo info;
  bool is_volume = false;
  uint64_t unfinished_bytes = 0;  // see unfinished.h
};

// Returns the volumes, sorted by name. `with_unfinished` adds the names that
// have only unfinished pages, and fills in their bytes.
absl::StatusOr<std::vector<ListedName>> ListNames(const ClientOptions& client,
                                                  bool with_unfinished);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_CATALOG_H_
