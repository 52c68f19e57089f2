// Frees the pages that a name does not need any more: those of volumes that
// were deleted or replaced, and of imports that did not end.
#ifndef WHALE_VOLUME_OLD_PAGES_H_
#define WHALE_VOLUME_OLD_PAGES_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "volume/session.h"
#include "whale/volume.h"

namespace whale::volume {

struct OldPagesOptions {
  // A generation of this process that will never publish its pages.
  std::optional<uint64_t> abandoned;
  uint64_t total_bytes = 0;  // for `progress`
  VolumeProgress progress;
  uint64_t* freed_pages = nullptr;  // is increased, unless it is null
};

// Safe at any time and beside any other process. It walks the cluster's index.
absl::Status DeleteOldPages(Session* session,
                            const OldPagesOptions& options = {});

}  // namespace whale::volume

#endif  // WHALE_VOLUME_OLD_PAGES_H_
