// The pages of all volumes, from one listing. An export lists the pages of its
// volume, which walks the index of the whole cluster; so exports of many
// volumes share this.
//
// It is not valid in a cluster that has lost values, because no listing has
// their keys: check that after Read.
//
// Thread-safety: const.
#ifndef WHALE_VOLUME_PAGE_DIRECTORY_H_
#define WHALE_VOLUME_PAGE_DIRECTORY_H_

#include <functional>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "volume/core/exporter.h"
#include "whale/volume.h"

namespace whale::volume {

class PageDirectory {
 public:
  // Errors: those of Client::Connect and ListKeys.
  static absl::StatusOr<PageDirectory> Read(const ClientOptions& options);

  // As Volume::Export. A volume whose head has changed since is listed again.
  absl::StatusOr<VolumeInfo> Export(const ClientOptions& client,
                                    const VolumeExport& to) const;

 private:
  absl::Status ReadHeads(Client* client);
  absl::Status ReadPages(Client* client);

  std::map<std::string, Exporter::Listed, std::less<>> volumes_;
};

}  // namespace whale::volume

#endif  // WHALE_VOLUME_PAGE_DIRECTORY_H_
