#include "client/sdk/coordinator_link.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "common/version.h"
#include "control/rpc/token_source.h"

namespace whale::client {
namespace {

// How long the coordinator may keep a question until it has a newer map.
constexpr absl::Duration kMapWait = absl::Milliseconds(500);
constexpr absl::Duration kTimeout = absl::Seconds(2);

std::string PoolName(const std::vector<std::string>& coordinators,
                     const control::ClientSecurity& security) {
  return absl::StrCat(
      absl::StrJoin(coordinators, ","), "\n", security.tls.ca, "\n",
      security.tls.certificate, "\n", security.tls.key, "\n", security.token,
      "\n", security.token_source ? security.token_source->path() : "");
}

}  // namespace

template <typename T>
void CoordinatorLink::Arrive(std::optional<absl::StatusOr<T>>* slot,
                             absl::StatusOr<T> answer) {
  {
    const std::lock_guard lock(mutex_);
    *slot = std::move(answer);
  }
  arrived_.store(true, std::memory_order_release);
  fabric_->Wake();
}

CoordinatorLink::CoordinatorLink(
    const std::vector<std::string>& coordinators,
    const control::ClientSecurity& security,
    std::unique_ptr<control::ClusterClient> connected, fabric::Fabric* fabric,
    const proto::ClusterMap& first_map)
    : fabric_(fabric),
      pool_(MapPool::Of(PoolName(coordinators, security))),
      coordinator_(std::move(connected)) {
  if (first_map.cluster_version() >= SpokenVersions().newest) return;
  version_watch_.emplace(
      coordinators, security, first_map, [this](proto::ClusterMap map) {
        Arrive<proto::ClusterMap>(&raised_map_, std::move(map));
      });
}

void CoordinatorLink::RequestMap(uint64_t known_version) {
  if (asking_map_) return;
  asking_map_ = true;
  const auto done = [this](const MapPool::Reply& map) { Arrive(&map_, map); };
  if (known_version == 0) {
    // It wants the map of this moment, which an earlier request may not bring.
    coordinator_.GetMap(0, kMapWait, kTimeout, done);
  } else if (pool_->Join(this, known_version, done)) {
    coordinator_.GetMap(known_version, kMapWait, kTimeout,
                        [this, known_version](const MapPool::Reply& map) {
                          pool_->Finish(known_version, map);
                        });
  }
}

void CoordinatorLink::RequestTicket(const proto::GetTicketRequest& request) {
  if (asking_ticket_) return;
  asking_ticket_ = true;
  coordinator_.GetTicket(request, kTimeout,
                         [this](absl::StatusOr<proto::TicketReply> ticket) {
                           Arrive(&ticket_, std::move(ticket));
                         });
}

void CoordinatorLink::DeliverArrived(Core* core) {
  std::optional<absl::StatusOr<proto::ClusterMap>> map;
  std::optional<absl::StatusOr<proto::TicketReply>> ticket;
  std::optional<absl::StatusOr<proto::ClusterMap>> raised_map;
  arrived_.store(false, std::memory_order_relaxed);
  {
    const std::lock_guard lock(mutex_);
    map.swap(map_);
    ticket.swap(ticket_);
    raised_map.swap(raised_map_);
  }
  if (raised_map.has_value()) core->OnMap(**raised_map);
  if (map.has_value()) {
    asking_map_ = false;
    if (map->ok()) {
      core->OnMap(**map);
    } else {
      core->OnMapError(map->status());
    }
  }
  if (ticket.has_value()) {
    asking_ticket_ = false;
    if (ticket->ok()) {
      core->OnTicket(**ticket);
    } else {
      core->OnMapError(ticket->status());
    }
  }
}

}  // namespace whale::client
