// Copies the pool of a volume into a new file, without disturbing its writer.
// Only pages with data are read and written.
//
// Thread-safety: none. Errors: those of Volume::Export; kUnavailable if the
// file cannot be written; kFailedPrecondition if the volume has no such pool.
#ifndef WHALE_VOLUME_PMEM_POOL_DOWNLOAD_H_
#define WHALE_VOLUME_PMEM_POOL_DOWNLOAD_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "common/replacement_file.h"
#include "volume/handover/handover.h"
#include "volume/pmem/pool_header.h"
#include "whale/volume.h"

namespace whale::volume::pmem {

struct PoolDownload {
  ReplacementFile file;  // not committed
  VolumeInfo info;
  // False if a writer has changed the volume too fast. The file is then torn,
  // and may even have no header.
  bool is_exact = true;
  std::optional<PoolHeader> header;
};

absl::StatusOr<PoolDownload> DownloadPool(const Settings& settings,
                                          const VolumeProgress& progress);

}  // namespace whale::volume::pmem

#endif  // WHALE_VOLUME_PMEM_POOL_DOWNLOAD_H_
