// Outgoing links of simulated servers that have a rate, and so a queue.
//
// The connections of a server take turns to fill its link's queue, a piece at a
// time, as those of TCP and RDMA do. So a short request on an idle connection
// waits for a full queue at most. Nothing here draws random numbers.
//
// Thread-safety: none.
#ifndef WHALE_SIM_LINKS_LINK_QUEUES_H_
#define WHALE_SIM_LINKS_LINK_QUEUES_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <list>
#include <map>

#include "absl/functional/any_invocable.h"
#include "fabric/fabric.h"
#include "sim/world.h"

namespace whale::sim {

struct LinkOptions {
  int64_t bytes_per_second = 0;  // of each server; 0: no limit
  int64_t queue_ns = 5'000'000;
  // False: a long request waits for all earlier ones of its server, so one
  // connection can starve the others.
  bool takes_turns = true;
  int64_t delay_ns = 0;  // one way between two servers, besides the usual
  int64_t route_period_ns = 0;  // not 0: see misled_route.h

  bool has_rate() const { return bytes_per_second > 0; }
};

class LinkQueues {
 public:
  // Gets the time at which a request has left its node, no later than then.
  using OnLeaving = absl::AnyInvocable<void(int64_t left_ns)>;

  LinkQueues(World* world, const LinkOptions& options)
      : world_(world), options_(options) {}

  void SetRate(uint32_t server, int64_t bytes_per_second) {
    links_[server].bytes_per_second = bytes_per_second;
  }
  uint64_t sent_bytes(uint32_t server) { return links_[server].sent_bytes; }

  // From now on, all that the node sends or receives takes so much longer.
  void SetDistance(uint32_t node, int64_t one_way_ns) {
    distances_ns_[node] = one_way_ns;
  }
  int64_t DelayNs(uint32_t from, uint32_t to) const {
    if (from == to) return 0;
    return (IsServer(from) && IsServer(to) ? options_.delay_ns : 0) +
           std::max(DistanceNs(from), DistanceNs(to));
  }
  // Between any two nodes, besides the usual delays and the queues.
  int64_t MaxRoundTripNs() const {
    int64_t max_ns = 0;
    for (const auto& [node, ns] : distances_ns_) max_ns = std::max(max_ns, ns);
    return 2 * (options_.delay_ns + max_ns);
  }

  void Transmit(uint32_t node, fabric::ConnectionId connection,
                int64_t ready_ns, uint64_t payload_bytes, OnLeaving on_leaving);
  bool HasBacklog(uint32_t node, fabric::ConnectionId connection) const;
  // What the connection has not queued yet never leaves.
  void Drop(uint32_t node, fabric::ConnectionId connection);

 private:
  struct Request {
    uint64_t unqueued_bytes = 0;
    OnLeaving on_leaving;
  };
  struct Backlog {
    fabric::ConnectionId connection;
    std::deque<Request> requests;  // not empty
  };
  struct Link {
    int64_t bytes_per_second = 0;  // 0: as in the options
    int64_t free_ns = 0;
    uint64_t sent_bytes = 0;
    std::list<Backlog> turns;
    bool is_refill_planned = false;
  };

  // Coordinators and clients have higher numbers.
  static bool IsServer(uint32_t node) { return node < 1000; }
  int64_t DistanceNs(uint32_t node) const {
    const auto found = distances_ns_.find(node);
    return found == distances_ns_.end() ? 0 : found->second;
  }
  int64_t RateOf(const Link& link) const;
  void Queue(Link& link, int64_t ready_ns, uint64_t bytes) const;
  void Refill(Link& link);

  World* const world_;
  const LinkOptions options_;
  std::map<uint32_t, Link> links_;
  std::map<uint32_t, int64_t> distances_ns_;
};

}  // namespace whale::sim

#endif  // WHALE_SIM_LINKS_LINK_QUEUES_H_
