// Finds the servers to which this one has no working connections (protocol,
// section 8, "Links").
//
// A fabric reports a connection that breaks, but not one that stays open and
// moves nothing. So each outgoing connection gets a probe, a WRITE of no bytes,
// about four times per lease. Requests complete in order, so the probe also
// waits behind a delivery, a chain write or a progress cell that is stuck.
// A connection that replaces another begins with a large probe, and the link
// counts as working only once that has arrived. Others get one now and then,
// because only clients send large packets to a primary.
// After a redial or a silence, the server and its peers send one on all their
// links, so that the coordinator knows all bad links before the first fails.
//
// Any completion counts as a sign of life. Over TCP, so do bytes that leave
// while more wait for a full link. A link is suspected if a connection is down
// or silent for half a lease. It has failed if
// - a connection is down for a lease, or a little longer if it was never up,
// - both connections are silent for a lease, or one for three leases,
// - redials succeed, but no request has completed for a lease, or
// - incoming connections keep dying for a lease, less than half a lease apart.
//
// A server closes silent connections that have failed, and dials again. Each
// such stall doubles the time that it gives this peer, so a slow peer does not
// cause endless changes. The doubling is taken back if the stall was a cut: the
// peer's host had acknowledged nothing on either connection for three quarters
// of a lease, and the next probe to complete takes less than half a lease.
//
// Thread-safety: none. Ownership: runtime and peers outlive it.
#ifndef WHALE_NODE_HEALTH_LINK_WATCH_H_
#define WHALE_NODE_HEALTH_LINK_WATCH_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "common/ids.h"
#include "fabric/fabric.h"
#include "node/base/runtime.h"
#include "node/base/work_cookie.h"
#include "node/health/link_deaths.h"
#include "node/peers/peers.h"
#include "proto/control.pb.h"
#include "proto/directives.pb.h"

namespace whale::node {

// Begins the line that is logged for a failed link.
inline constexpr std::string_view kCannotReach = "cannot reach server ";

class LinkWatch {
 public:
  LinkWatch(Runtime* runtime, Peers* peers)
      : runtime_(runtime), peers_(peers) {}

  // Watches the peers that the directive names, by the lease of its shards.
  void OnDirective(const proto::Directive& directive);
  // Any success shows that its connection moves, however slowly.
  void OnCompletion(const fabric::Event& event) {
    if (!awaited_.empty() && event.outcome == fabric::Outcome::kOk) {
      awaited_.erase(event.connection);
    }
  }
  // Call it after Peers has taken the event, and before work is posted.
  void OnConnectionEvent();
  // Returns false if the peer's message is no large probe.
  bool OnMessage(std::span<const std::byte> message);
  // Measures the round trip, if the probe is one of this class.
  void OnProbeDone(const WorkCookie& cookie, const fabric::Event& event);
  // Judges the links, and posts the next probes. Call it before each report.
  // Returns the stalled connections that it closed: nothing else tells their
  // users.
  std::vector<fabric::ConnectionId> Check();
  void FillReport(proto::ServerReport* report) const;

 private:
  // One of the two outgoing connections to a peer.
  struct Lane {
    fabric::ConnectionId connection;  // 0 while it is down
    int64_t silent_ns = 0;            // down, or without a sign of life
    bool is_new = false;              // since the last check
    int64_t large_period = 0;  // in which it last got its routine large probe
    FutileRedials redials;
  };
  struct Watched {
    Incarnation incarnation;
    int64_t named_at_ns = 0;  // by a directive
    Lane delivery;
    Lane chain;
    DeathSeries deaths;
    uint32_t incoming_deaths = 0;  // of the Peer, as last seen
    bool was_up = false;
    // Each stall doubles the patience, so that a slow peer gets enough time.
    int stalls = 0;
    // Those of them in which not even the peer's host acknowledged anything,
    // since a probe last completed.
    int cuts = 0;
    int64_t suspected_at_ns = 0;
    bool failed = false;
    std::string reason;               // empty while nothing is suspected
    std::vector<std::string> logged;  // reasons, since the link last worked
  };

  // Returns nullptr unless the watched process is a peer.
  Peer* PeerOf(ServerId id, const Watched& link) const;
  void Follow(Watched& link, const Peer* peer);
  // `connection`: none while the lane is down.
  void Follow(Lane& lane, fabric::ConnectionId connection);
  void Measure(Lane& lane, int64_t elapsed_ns);
  void ProbeWithLargeIfDue(Lane& lane);
  void ProbeAllWithLarge(bool spreads);
  LinkVerdict JudgeDeaths(const Watched& link, int64_t silent_ns) const;
  void Probe(fabric::ConnectionId connection);
  bool HasStalled(const Watched& link) const;
  void CountStall(Watched& link);
  void Judge(Watched& link, Peer& peer,
             std::vector<fabric::ConnectionId>* closed);
  void Log(Watched& link, const Peer& peer) const;
  void ForgetGone();

  Runtime* const runtime_;
  Peers* const peers_;
  std::map<ServerId, Watched> links_;
  absl::flat_hash_set<fabric::ConnectionId> awaited_;  // probed, and silent
  int64_t lease_ns_ = 0;
  int64_t directive_at_ns_ = 0;
  int64_t checked_at_ns_ = 0;
  // When all links may get large probes again, and ones that spread.
  int64_t large_probes_at_ns_ = 0;
  int64_t spreading_probes_at_ns_ = 0;
};

}  // namespace whale::node

#endif  // WHALE_NODE_HEALTH_LINK_WATCH_H_
