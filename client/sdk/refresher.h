// Keeps the map and the tickets of a process's clients fresh, on one thread.
//
// A client's core runs only while the program calls it. If a server restarts
// or a ticket expires in between, the next call needs a coordinator, and there
// may be none by then. So the clients of one cluster that have the same
// credentials share a refresher. It watches the map, renews each client's own
// ticket, and holds the results until the client takes them.
//
// While no coordinator replies, the refresher tries each of them once, and then
// pauses. The pause doubles from about a second up to 10 s. A call of the
// program that needs a coordinator does not wait for that pause.
//
// Thread-safety: all functions from any thread. Failure: the refresher keeps
// trying, with growing pauses, and reports an error only to a client that waits
// for a ticket.
#ifndef WHALE_CLIENT_SDK_REFRESHER_H_
#define WHALE_CLIENT_SDK_REFRESHER_H_

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "common/clock.h"
#include "proto/control.pb.h"
#include "tickets/ticket.h"

namespace whale::client {

class Refresher {
 public:
  using Map = std::shared_ptr<const proto::ClusterMap>;
  using Ticket = absl::StatusOr<proto::TicketReply>;

  // The blocking calls of control::ClusterClient. gRPC stays behind this
  // interface, because the thread sanitizer cannot see its synchronization.
  class Coordinators {
   public:
    virtual ~Coordinators() = default;
    virtual absl::StatusOr<proto::ClusterMap> GetMap(uint64_t known_version,
                                                     absl::Duration wait) = 0;
    virtual Ticket GetTicket(const proto::GetTicketRequest& request) = 0;
    virtual void Cancel() = 0;
  };

  // What a client must know before its next operation.
  struct News {
    std::optional<Ticket> ticket = std::nullopt;
    int64_t ticket_age_ns = 0;
    // Not null: the cluster version was raised. A raise changes no epoch, so no
    // reply of a server would make the client ask for this map.
    Map raised_map = nullptr;
    // Not null: a shard has a new epoch. Its old primary may be silent, and a
    // short call would time out there before the client asks for this map.
    Map changed_map = nullptr;
  };

  // Follows the cluster of `first_map`, and ignores any other cluster that
  // appears at its address.
  Refresher(std::unique_ptr<Coordinators> coordinators,
            const proto::ClusterMap& first_map);
  // REQUIRES: all clients have left.
  ~Refresher();

  // Adds a client that has just received this ticket, and returns its id for
  // the other functions. `on_news` runs under the refresher's lock.
  uint64_t Join(const proto::TicketReply& ticket, uint32_t cluster_version,
                std::function<void()> on_news);
  // Afterwards, the client's `on_news` does not run.
  void Leave(uint64_t id);

  News TakeNews(uint64_t id);
  // Returns the coordinator's last map, or null if the client has taken it. The
  // client may have received a newer one by itself.
  Map TakeMap(uint64_t id);

  // For a client that wants another ticket now. Returns true if the caller has
  // to ask for it, and then to call EndRenewal. Either way, the reply comes as
  // news. Two renewals of an expired ticket would bring two different client
  // numbers, and each change of the number ends the writes in flight.
  bool BeginRenewal(uint64_t id);
  void EndRenewal(uint64_t id, Ticket reply);

 private:
  struct Member {
    std::function<void()> on_news;
    uint32_t cluster_version = 0;
    tickets::Pass pass = {};  // the newest, also if it is not taken yet
    int64_t pass_at_ns = 0;
    bool is_renewing = false;
    bool awaits_ticket = false;
    News news = {};
    Map map = nullptr;
  };

  void Run(uint64_t map_version);
  // Returns false if the refresher is ending.
  bool Pause(absl::Duration time);
  absl::Duration MapWait();
  void Publish(const Map& map);
  // Returns the clients whose tickets are due. With `probes`, the client with
  // the oldest ticket is among them in any case.
  std::vector<uint64_t> DueClients(bool probes);
  absl::Status Renew(const std::vector<uint64_t>& ids);
  // REQUIRES: the lock is held.
  void Remember(const proto::TicketReply& reply, Member* member);

  const std::unique_ptr<Coordinators> coordinators_;
  const std::string cluster_uuid_;
  const uint64_t first_map_version_;
  BootClock clock_;

  std::mutex mutex_;  // guards the rest
  std::condition_variable ending_;
  bool is_ending_ = false;
  std::map<uint64_t, Member> members_;
  uint64_t next_id_ = 1;
  Map last_map_;
  // Of the last ticket that any of the clients has received.
  wire::Ticket last_ticket_ = {};
  int64_t renew_after_ns_ = 0;
  std::jthread thread_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_SDK_REFRESHER_H_
