// Loads the keys of volumes that a `whale dump --pool` has, without harm to the
// volumes of the cluster.
//
// A volume that the cluster does not have gets its head last, so it appears
// complete or not at all. One that exists is never written, only compared. So a
// load can be repeated.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_LOAD_VOLUME_KEYS_H_
#define WHALE_TOOLS_LOAD_VOLUME_KEYS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tools/load/loader.h"
#include "whale/client.h"

namespace whale::tools {

class VolumeKeyLoader {
 public:
  // Both outlive it.
  VolumeKeyLoader(Client* client, Loader* loader)
      : client_(client), loader_(loader) {}

  // REQUIRES: IsVolumeKey(key).
  absl::Status Put(const std::string& key, std::string_view value,
                   const WriteOptions& options);
  // After the last record: writes the heads. kInvalidArgument names the volumes
  // that were left out.
  absl::Status Finish();

 private:
  struct Target {
    bool exists = false;
    bool differs = false;       // from the one that exists
    uint64_t head_version = 0;  // before the load; 0: there was no head
    std::optional<std::string> head;
    std::vector<std::string> written;  // until the head has come
  };

  absl::StatusOr<Target*> TargetOf(const std::string& name);
  absl::Status Compare(const std::string& key, std::string_view value,
                       Target* target);
  // Returns why the volume is left out; empty if the cluster has it now.
  absl::StatusOr<std::string> Complete(const std::string& name,
                                       const Target& target);

  Client* const client_;
  Loader* const loader_;
  std::map<std::string, Target> targets_;  // by name
};

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOAD_VOLUME_KEYS_H_
