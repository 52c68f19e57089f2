// One client's work on one volume, as blocking calls: the steps of which Open,
// Create, Import, Export and Delete consist.
//
// Thread-safety: none. Failure: after an error, all further calls fail.
#ifndef WHALE_VOLUME_SESSION_H_
#define WHALE_VOLUME_SESSION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "volume/core/access.h"
#include "volume/core/folder.h"
#include "volume/core/lookup.h"
#include "volume/core/takeover.h"
#include "volume/sdk_store.h"
#include "whale/client.h"
#include "whale/volume.h"

namespace whale::volume {

class Session {
 public:
  // Errors: those of CheckName and Client::Connect.
  static absl::StatusOr<std::unique_ptr<Session>> Connect(
      const ClientOptions& options, std::string_view name);
  // Sessions may use a store one after the other, while none of them fails.
  Session(std::shared_ptr<SdkStore> store, std::string_view name,
          absl::Duration timeout);

  // kFailedPrecondition unless the cluster can keep volumes.
  absl::Status CheckCluster();
  absl::StatusOr<Found> LookUp();
  // Fills in `options.writer`. `owner`: 0 for a new one. REQUIRES: it is the
  // first.
  absl::Status TakeOver(TakeoverOptions options, uint64_t owner = 0);
  // Makes the pages of this session's generation a volume. `id`: none for a new
  // one. REQUIRES: TakeOver has succeeded.
  absl::Status Publish(uint64_t bytes, const std::optional<VolumeId>& id);

  // Runs the store's callbacks until `is_done`.
  absl::Status RunUntil(absl::FunctionRef<bool()> is_done);

  SdkStore& store() { return *store_; }
  Access& access() { return access_; }
  Folder& folder() { return folder_; }
  Takeover& takeover() { return *takeover_; }

 private:
  absl::Status Await(absl::FunctionRef<void(Done)> start);

  const absl::Duration timeout_;
  const std::shared_ptr<SdkStore> store_;
  Access access_;
  Folder folder_{&access_};
  std::unique_ptr<Takeover> takeover_;
};

uint64_t RandomWord();
VolumeInfo InfoOf(std::string_view name, const Head& head);
// kInvalidArgument unless a volume can have this size.
absl::Status CheckSize(uint64_t bytes);

}  // namespace whale::volume

#endif  // WHALE_VOLUME_SESSION_H_
