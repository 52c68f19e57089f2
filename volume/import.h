// Volume::Import with a finer choice of what it may replace.
#ifndef WHALE_VOLUME_IMPORT_H_
#define WHALE_VOLUME_IMPORT_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "whale/volume.h"

namespace whale::volume {

enum class Replaces : uint8_t {
  kNothing,
  kLost,    // a volume that reports data loss
  kIntact,  // one that does not; it stays if the import fails
  kAny,
};

// Ignores `from.replace`. The check and the fence are one conditional write, so
// a volume that must stay is never disturbed. Errors: as Volume::Import.
absl::StatusOr<VolumeInfo> ImportReplacing(const ClientOptions& client,
                                           const VolumeImport& from,
                                           Replaces replaces);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_IMPORT_H_
