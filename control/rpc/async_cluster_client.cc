#include "control/rpc/async_cluster_client.h"

#include <stop_token>
#include <utility>

namespace whale::control {

AsyncClusterClient::AsyncClusterClient(
    const std::vector<std::string>& coordinators,
    const ClientSecurity& security)
    : client_(std::make_unique<ClusterClient>(coordinators, security)) {}

AsyncClusterClient::AsyncClusterClient(std::unique_ptr<ClusterClient> client)
    : client_(std::move(client)) {}

AsyncClusterClient::~AsyncClusterClient() {
  client_->Cancel();
  maps_.Stop();
  others_.Stop();
}

void AsyncClusterClient::GetMap(
    uint64_t known_version, absl::Duration wait, absl::Duration timeout,
    absl::AnyInvocable<void(absl::StatusOr<proto::ClusterMap>)> done) {
  maps_.Add([this, known_version, wait, timeout,
             done = std::move(done)](const std::stop_token&) mutable {
    done(client_->GetMap(known_version, wait, timeout));
  });
}

void AsyncClusterClient::GetTicket(
    proto::GetTicketRequest request, absl::Duration timeout,
    absl::AnyInvocable<void(absl::StatusOr<proto::TicketReply>)> done) {
  others_.Add([this, request = std::move(request), timeout,
               done = std::move(done)](const std::stop_token&) mutable {
    done(client_->GetTicket(request, timeout));
  });
}

}  // namespace whale::control
