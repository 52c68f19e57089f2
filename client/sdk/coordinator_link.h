// The client's connection to the coordinator. gRPC runs on its own threads, so
// the client's thread never waits for it.
//
// Thread-safety: call all functions from the client's thread. Ownership: the
// fabric outlives the link. The link wakes the fabric when an answer has
// arrived.
#ifndef WHALE_CLIENT_SDK_COORDINATOR_LINK_H_
#define WHALE_CLIENT_SDK_COORDINATOR_LINK_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/sdk/map_pool.h"
#include "client/sdk/version_watch.h"
#include "control/rpc/cluster_client.h"
#include "fabric/fabric.h"

namespace whale::client {

class CoordinatorLink final : public MapSource {
 public:
  // Also brings the map in which the cluster version of `first_map` is raised.
  CoordinatorLink(const std::vector<std::string>& coordinators,
                  const control::ClientSecurity& security,
                  std::unique_ptr<control::ClusterClient> connected,
                  fabric::Fabric* fabric, const proto::ClusterMap& first_map);
  ~CoordinatorLink() override { pool_->Leave(this); }

  // Does nothing while an earlier request of the same kind is unanswered.
  void RequestMap(uint64_t known_version) override;
  void RequestTicket(const proto::GetTicketRequest& request) override;

  // Passes the answers that have arrived to the core.
  void Deliver(Core* core) {
    if (arrived_.load(std::memory_order_acquire)) DeliverArrived(core);
  }

 private:
  void DeliverArrived(Core* core);
  template <typename T>
  void Arrive(std::optional<absl::StatusOr<T>>* slot, absl::StatusOr<T> answer);

  fabric::Fabric* const fabric_;
  const std::shared_ptr<MapPool> pool_;
  bool asking_map_ = false;
  bool asking_ticket_ = false;

  std::atomic<bool> arrived_ = false;
  std::mutex mutex_;
  // Guarded by mutex_.
  std::optional<absl::StatusOr<proto::ClusterMap>> map_;
  std::optional<absl::StatusOr<proto::TicketReply>> ticket_;
  std::optional<absl::StatusOr<proto::ClusterMap>> raised_map_;

  // Declared last: their callbacks use the members above until they are
  // destroyed.
  control::AsyncClusterClient coordinator_;
  std::optional<VersionWatch> version_watch_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_COORDINATOR_LINK_H_
