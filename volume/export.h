// Volume::Export for a volume that reports data loss. It is only for an
// operator who asks for it: a backup must never take a torn volume for an
// intact one.
#ifndef WHALE_VOLUME_EXPORT_H_
#define WHALE_VOLUME_EXPORT_H_

#include "absl/status/statusor.h"
#include "volume/core/exporter.h"
#include "whale/volume.h"

namespace whale::volume {

// See Exporter::AcceptLoss. Sets `is_lost` unless `loss` becomes kNone. Errors:
// as Volume::Export.
absl::StatusOr<VolumeInfo> ExportAcceptingLoss(const ClientOptions& client,
                                               const VolumeExport& to,
                                               ExportLoss* loss);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_EXPORT_H_
