// Looks at the pool in a volume, and copies one into it.
//
// The volume has the bytes of the file, so `whale volume export` gives a pool
// file, and `import` takes one.
//
// Thread-safety: none. Errors: those of Volume, and of reading and writing the
// file.
#ifndef WHALE_VOLUME_PMEM_POOL_CONTENTS_H_
#define WHALE_VOLUME_PMEM_POOL_CONTENTS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "volume/pmem/pool_header.h"
#include "whale/volume.h"

namespace whale::volume::pmem {

enum class Contents : uint8_t {
  kNothing,  // zeros, or an upload that was interrupted
  kPool,
  kOther,
};

// Looks at a volume without disturbing its writer.
absl::StatusOr<Contents> PeekContents(const ClientOptions& client,
                                      const std::string& name);
// kFailedPrecondition, for a volume with other bytes.
absl::Status NoCompletePool(const std::string& name);
// Returns nothing if the volume has no pool.
absl::StatusOr<std::optional<PoolHeader>> ReadPoolHeader(Volume* volume);

// The volume has a pool only once it has all of it. REQUIRES: it has kNothing.
absl::Status UploadPool(const std::string& path, uint64_t pool_bytes,
                        Volume* volume, const VolumeProgress& progress);

}  // namespace whale::volume::pmem

#endif  // WHALE_VOLUME_PMEM_POOL_CONTENTS_H_
