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
#include "client/sdk/refresher.h"
#include "control/rpc/async_cluster_client.h"
#include "control/rpc/cluster_client.h"
#include "fabric/fabric.h"

namespace whale::client {

class CoordinatorLink final : public MapSource {
 public:
  // The refresher follows the map and the ticket that the client begins with.
  CoordinatorLink(const std::vector<std::string>& coordinators,
                  const control::ClientSecurity& security,
                  std::unique_ptr<control::ClusterClient> connected,
                  fabric::Fabric* fabric, const proto::ClusterMap& first_map,
                  const proto::TicketReply& first_ticket);
  ~CoordinatorLink() override;

  // Does nothing while an earlier request of the same kind is unanswered.
  void RequestMap(uint64_t known_version) override;
  void RequestTicket(const proto::GetTicketRequest& request) override;

  // Passes the answers that have arrived to the core.
  void Deliver(Core* core) {
    if (arrived_.load(std::memory_order_acquire)) DeliverArrived(core);
  }

 private:
  void DeliverArrived(Core* core);
  void Announce();

  fabric::Fabric* const fabric_;
  const std::shared_ptr<MapPool> pool_;
  bool asking_map_ = false;
  // The last map of the refresher, from the core's request to its next step.
  Refresher::Map watched_map_;

  std::atomic<bool> arrived_ = false;
  std::mutex mutex_;
  std::optional<MapPool::Reply> map_;  // guarded by mutex_

  std::shared_ptr<Refresher> refresher_;
  const uint64_t id_;  // at the refresher
  // Declared last: its callbacks use the members above until it is destroyed.
  control::AsyncClusterClient coordinator_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_COORDINATOR_LINK_H_
