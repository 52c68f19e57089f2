#include "client/sdk/coordinator_link.h"

#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "client/sdk/shared_by_name.h"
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

class GrpcCoordinators final : public Refresher::Coordinators {
 public:
  GrpcCoordinators(const std::vector<std::string>& coordinators,
                   const control::ClientSecurity& security)
      : client_(coordinators, security,
                control::ClusterClient::Tries::kOneRound) {}

  absl::StatusOr<proto::ClusterMap> GetMap(uint64_t known_version,
                                           absl::Duration wait) override {
    // ClusterClient lets the coordinator wait for half of the timeout at most.
    return client_.GetMap(known_version, wait, 2 * wait + kTimeout);
  }
  Refresher::Ticket GetTicket(const proto::GetTicketRequest& request) override {
    return client_.GetTicket(request, kTimeout);
  }
  void Cancel() override { client_.Cancel(); }

 private:
  control::ClusterClient client_;
};

std::shared_ptr<Refresher> RefresherOf(
    const std::vector<std::string>& coordinators,
    const control::ClientSecurity& security, const proto::ClusterMap& map) {
  // Without tokens, the coordinator admits a local client by its user.
  const std::string name =
      absl::StrCat(PoolName(coordinators, security), "\n", geteuid(), "\n",
                   security.allow_plaintext ? "1" : "0", map.cluster_uuid());
  return SharedByName<Refresher>(name, [&] {
    return std::make_shared<Refresher>(
        std::make_unique<GrpcCoordinators>(coordinators, security), map);
  });
}

}  // namespace

CoordinatorLink::CoordinatorLink(
    const std::vector<std::string>& coordinators,
    const control::ClientSecurity& security,
    std::unique_ptr<control::ClusterClient> connected, fabric::Fabric* fabric,
    const proto::ClusterMap& first_map, const proto::TicketReply& first_ticket)
    : fabric_(fabric),
      pool_(MapPool::Of(PoolName(coordinators, security))),
      refresher_(RefresherOf(coordinators, security, first_map)),
      id_(refresher_->Join(first_ticket, first_map.cluster_version(),
                           [this] { Announce(); })),
      coordinator_(std::move(connected)) {}

CoordinatorLink::~CoordinatorLink() {
  pool_->Leave(this);
  refresher_->Leave(id_);
}

void CoordinatorLink::Announce() {
  arrived_.store(true, std::memory_order_release);
  fabric_->Wake();
}

void CoordinatorLink::RequestMap(uint64_t known_version) {
  // Apart from new epochs, the core gets the refresher's map only when it asks
  // for one. A client whose servers reply has no use for a coordinator's
  // opinion that they are dead. Version 0 asks for the map of this moment,
  // which this one may not be.
  Refresher::Map watched =
      known_version == 0 ? nullptr : refresher_->TakeMap(id_);
  if (watched != nullptr && watched->version() > known_version) {
    known_version = watched->version();
    watched_map_ = std::move(watched);
    Announce();
  }
  if (asking_map_) return;
  asking_map_ = true;
  const auto done = [this](const MapPool::Reply& map) {
    {
      const std::lock_guard lock(mutex_);
      map_ = map;
    }
    Announce();
  };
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
  if (!refresher_->BeginRenewal(id_)) return;
  coordinator_.GetTicket(request, kTimeout,
                         [this](absl::StatusOr<proto::TicketReply> ticket) {
                           refresher_->EndRenewal(id_, std::move(ticket));
                         });
}

void CoordinatorLink::DeliverArrived(Core* core) {
  std::optional<MapPool::Reply> map;
  arrived_.store(false, std::memory_order_relaxed);
  {
    const std::lock_guard lock(mutex_);
    map.swap(map_);
  }
  const Refresher::News news = refresher_->TakeNews(id_);
  if (news.raised_map != nullptr) core->OnWatchedMap(*news.raised_map);
  if (news.changed_map != nullptr) core->OnNewEpochs(*news.changed_map);
  if (const Refresher::Map watched = std::exchange(watched_map_, nullptr)) {
    core->OnWatchedMap(*watched);
  }
  if (map.has_value()) {
    asking_map_ = false;
    if (map->ok()) {
      core->OnMap(**map);
    } else {
      core->OnMapError(map->status());
    }
  }
  if (news.ticket.has_value()) {
    if (news.ticket->ok()) {
      core->OnTicket(**news.ticket, news.ticket_age_ns);
    } else {
      core->OnMapError(news.ticket->status());
    }
  }
}

}  // namespace whale::client
