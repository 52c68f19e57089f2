#include "node/link_watch.h"

#include <algorithm>
#include <span>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "common/planted_bug.h"
#include "common/rare_branch.h"
#include "node/work_cookie.h"

namespace whale::node {
namespace {

// The first connections to a process may take this much longer than a lease.
constexpr int64_t kFirstConnectNs = 500'000'000;
// A flush holds up its connection until the peer's disk is done. So one silent
// connection beside one that moves gets this many times the patience.
constexpr int64_t kOneLaneFactor = 3;
// The patience doubles at most this often.
constexpr int kMaxStalls = 6;
// After so many leases, earlier stalls and peers that are gone are forgotten.
constexpr int64_t kForgetLeases = 100;
// Further reasons for one failure are reported, but not logged.
constexpr size_t kMaxLoggedReasons = 4;

// A probe carries the time of its posting in its cookie.
uint32_t LowMicroseconds(int64_t ns) {
  return static_cast<uint32_t>(ns / 1000);
}

}  // namespace

void LinkWatch::OnDirective(const proto::Directive& directive) {
  for (const uint32_t id : directive.unneeded_peers()) {
    if (const auto link = links_.extract(ServerId(id))) {
      awaited_.erase(link.mapped().delivery.connection);
      awaited_.erase(link.mapped().chain.connection);
    }
  }
  uint64_t lease_us = UINT64_MAX;
  for (const proto::ShardDirective& shard : directive.shards()) {
    // The child of a canceled split has none.
    if (!shard.has_policy()) continue;
    lease_us = std::min(lease_us, shard.policy().lease_us());
  }
  if (lease_us == UINT64_MAX) return;
  lease_ns_ = static_cast<int64_t>(lease_us) * 1000;
  directive_at_ns_ = runtime_->now_ns;
  for (const proto::Peer& named : directive.peers()) {
    Watched& link = links_[ServerId(named.server_id())];
    if (link.incarnation.value() != named.incarnation()) {
      awaited_.erase(link.delivery.connection);
      awaited_.erase(link.chain.connection);
      link = {.incarnation = Incarnation(named.incarnation())};
    }
    link.named_at_ns = directive_at_ns_;
  }
}

std::vector<fabric::ConnectionId> LinkWatch::Check() {
  std::vector<fabric::ConnectionId> closed;
  const int64_t since_ns = runtime_->now_ns - checked_at_ns_;
  if (lease_ns_ == 0 || since_ns < lease_ns_ / 8) return closed;
  checked_at_ns_ = runtime_->now_ns;
  // The time in which this process did not run is not the peer's fault.
  const int64_t elapsed_ns = std::min(since_ns, lease_ns_ / 3);
  ForgetGone();
  for (auto& [id, link] : links_) {
    Peer* peer = peers_->Find(id);
    const bool is_known =
        peer != nullptr && peer->incarnation == link.incarnation;
    if (!is_known) {
      Measure(link.delivery, {}, /*up=*/false, elapsed_ns);
      Measure(link.chain, {}, /*up=*/false, elapsed_ns);
      continue;
    }
    Measure(link.delivery, peer->out_delivery, peer->delivery_up, elapsed_ns);
    Measure(link.chain, peer->out_chain, peer->chain_up, elapsed_ns);
    Judge(link, *peer, &closed);
  }
  return closed;
}

void LinkWatch::ForgetGone() {
  std::erase_if(links_, [this](const auto& entry) {
    const Watched& link = entry.second;
    if (directive_at_ns_ - link.named_at_ns < kForgetLeases * lease_ns_) {
      return false;
    }
    awaited_.erase(link.delivery.connection);
    awaited_.erase(link.chain.connection);
    return true;
  });
}

void LinkWatch::Measure(Lane& lane, fabric::ConnectionId connection, bool up,
                        int64_t elapsed_ns) {
  if (!up || connection != lane.connection) {
    awaited_.erase(lane.connection);
    lane.connection = up ? connection : fabric::ConnectionId();
  }
  if (up && !awaited_.contains(connection)) {
    lane.silent_ns = 0;
    Probe(connection);
  } else if (up && runtime_->fabric->WaitsForLink(connection) &&
             !Planted(PlantedBug::kFullLinkIsStall)) {
    lane.silent_ns = 0;
  } else {
    lane.silent_ns += elapsed_ns;
  }
}

// If the queue is full, the requests in it serve as the probe.
void LinkWatch::Probe(fabric::ConnectionId connection) {
  if (Planted(PlantedBug::kStallUnnoticed)) return;
  const fabric::WorkRequest probe{
      .opcode = fabric::Opcode::kWrite,
      .signaled = true,
      .cookie = WorkCookie{.kind = WorkKind::kProbe,
                           .epoch_low = LowMicroseconds(runtime_->now_ns)}
                    .Encode()};
  runtime_->fabric->Post(connection, std::span(&probe, 1));
  awaited_.insert(connection);
}

void LinkWatch::OnProbeDone(const WorkCookie& cookie,
                            const fabric::Event& event) {
  if (cookie.index != 0 || event.outcome != fabric::Outcome::kOk) return;
  const uint32_t took_us = LowMicroseconds(runtime_->now_ns) - cookie.epoch_low;
  peers_->OnRoundTrip(event.connection, int64_t{took_us} * 1000);
}

bool LinkWatch::HasStalled(const Watched& link) const {
  const int64_t patience_ns = lease_ns_ << link.stalls;
  const auto [min_ns, max_ns] =
      std::minmax(link.delivery.silent_ns, link.chain.silent_ns);
  return min_ns >= patience_ns || max_ns >= kOneLaneFactor * patience_ns;
}

// A link is suspected well before it has failed. So when the first link fails,
// the coordinator knows all that have the same cause.
void LinkWatch::Judge(Watched& link, Peer& peer,
                      std::vector<fabric::ConnectionId>* closed) {
  const int64_t now_ns = runtime_->now_ns;
  const int64_t silent_ns =
      std::max(link.delivery.silent_ns, link.chain.silent_ns);
  link.was_up |= peer.up();
  if (silent_ns < lease_ns_ / 2) {
    if (now_ns - link.suspected_at_ns > kForgetLeases * lease_ns_) {
      link.stalls = 0;
    }
    link.failed = false;
    link.reason.clear();
    link.logged.clear();
    return;
  }
  link.suspected_at_ns = now_ns;
  if (peer.up()) {
    link.failed = HasStalled(link);
    link.reason = "the connection is open, but requests do not complete";
  } else {
    link.failed = silent_ns >= lease_ns_ + (link.was_up ? 0 : kFirstConnectNs);
    link.reason = peer.why_down.empty() ? "no reply" : peer.why_down;
  }
  if (!link.failed) return;
  Log(link, peer);
  if (!peer.up()) return;
  RareBranch<"links: stalled connections are closed">();
  link.stalls = std::min(link.stalls + 1, kMaxStalls);
  peers_->HangUp(peer, link.reason, closed);
}

// A peer that the coordinator does not name is down, and the status says so.
void LinkWatch::Log(Watched& link, const Peer& peer) const {
  if (link.named_at_ns != directive_at_ns_ ||
      link.logged.size() == kMaxLoggedReasons ||
      absl::c_linear_search(link.logged, link.reason)) {
    return;
  }
  link.logged.push_back(link.reason);
  runtime_->Warn(absl::StrCat(std::string(kCannotReach), peer.id.value(),
                              " at ", peer.address, ": ", link.reason));
}

void LinkWatch::FillReport(proto::ServerReport* report) const {
  report->set_round_trip_us(peers_->MaxRoundTripNs() / 1000);
  for (const auto& [id, link] : links_) {
    const Peer* peer = peers_->Find(id);
    if (peer != nullptr && peer->up()) {
      proto::Peer* reached = report->add_reached();
      reached->set_server_id(id.value());
      reached->set_incarnation(peer->incarnation.value());
    }
    if (link.reason.empty()) continue;
    proto::LinkFault* fault = report->add_link_faults();
    fault->set_server_id(id.value());
    fault->set_incarnation(link.incarnation.value());
    fault->set_failed(link.failed);
    fault->set_reason(link.reason);
  }
}

}  // namespace whale::node
