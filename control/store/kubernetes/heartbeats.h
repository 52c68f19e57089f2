// The coordinators' signs of life: each renews one Lease. A Lease is fresh if
// this process has seen it change within a term, so no two clocks are compared.
//
// Thread-safety: all functions from any thread. Ownership: `api` and `options`
// outlive it. Errors: as KubernetesApi.
#ifndef WHALE_CONTROL_STORE_KUBERNETES_HEARTBEATS_H_
#define WHALE_CONTROL_STORE_KUBERNETES_HEARTBEATS_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "control/store/kubernetes/api.h"
#include "control/store/open_store.h"

namespace whale::control {

// The label of all objects of a store. Its value is the name of the Secret.
inline constexpr char kStoreLabel[] = "whale-store";

class Heartbeats {
 public:
  Heartbeats(KubernetesApi* api, const std::string& store,
             const StoreOptions* options);

  // `election`: that this coordinator holds; may be empty.
  absl::Status Send(const std::string& election);
  // Deletes this coordinator's Lease.
  void Leave();

  struct Sign {
    proto::StoredCoordinator coordinator;
    std::string election;
    std::string version;  // of the Lease
    int64_t seen_ns = 0;
  };
  // Returns the fresh ones. Deletes Leases that have long been silent.
  absl::StatusOr<std::vector<Sign>> Read();

 private:
  KubernetesApi* const api_;
  const StoreOptions* const options_;
  const std::string store_;
  const std::string own_;  // the name of the Lease

  std::mutex mutex_;
  std::map<std::string, Sign> by_name_;  // guarded by mutex_
};

}  // namespace whale::control

#endif  // WHALE_CONTROL_STORE_KUBERNETES_HEARTBEATS_H_
