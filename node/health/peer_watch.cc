#include "node/health/peer_watch.h"

#include <algorithm>
#include <span>
#include <utility>

#include "proto/evidence.h"

namespace whale::node {
namespace {

// Tells these probes from those of LinkWatch.
constexpr uint8_t kPeerProbeIndex = 1;
// Probes continue while earlier ones wait: the kernel of a stopped process has
// acknowledged those, and its host may fail next.
constexpr size_t kMaxOpenProbes = 24;
constexpr size_t kSlotsLeftForWork = 16;
// While a probe is under way, up to this age of it.
constexpr int64_t kLookEveryNs = 10'000'000;
constexpr int64_t kLookForNs = 3'000'000'000;
// A connection that dies after so long without an acknowledgement has timed
// out.
constexpr int64_t kTimedOutNs = 50'000'000;
// A connection that is still down then is reported all the same.
constexpr int64_t kAwaitRedialNs = 250'000'000;
// A server that was excluded is probed for so long, and while it is slow.
constexpr int64_t kKeepWatchingNs = 15'000'000'000;
// Probes that are slow for so long take a longer route, which is no fault.
constexpr int64_t kNewRouteNs = 15'000'000'000;

// What the coordinator is told at once whenever it changes.
uint64_t StepOf(int64_t unacknowledged_ns) {
  const auto us = static_cast<uint64_t>(unacknowledged_ns / 1000);
  if (us < kUnacknowledgedWarningUs) return 0;
  return std::min(us, kMaxUnacknowledgedUs) / kUnacknowledgedStepUs;
}

}  // namespace

void PeerWatch::Unshare() {
  for (auto& [id, watched] : watched_) watched.is_shared = false;
}

void PeerWatch::Share(const proto::ShardDirective& shard) {
  const bool is_fast = !shard.policy().waits_for_lease();
  for (int i = 0; i < shard.members_size(); ++i) {
    const ServerId id(shard.members(i));
    if (id == runtime_->options.id) continue;
    // A new coordinator does not know the processes yet.
    const Incarnation incarnation(i < shard.member_incarnations_size()
                                      ? shard.member_incarnations(i)
                                      : 0);
    const auto known = watched_.find(id);
    if (known != watched_.end() && (incarnation == Incarnation() ||
                                    incarnation == known->second.incarnation)) {
      Watched& watched = known->second;
      watched.fails_over_fast =
          is_fast || (watched.is_shared && watched.fails_over_fast);
      watched.is_shared = true;
    } else if (incarnation != Incarnation()) {
      watched_[id] = {.incarnation = incarnation,
                      .fails_over_fast = is_fast,
                      .needed_at_ns = runtime_->now_ns};
      usual_probes_.try_emplace(id);
    }
  }
}

const Peer* PeerWatch::PeerOf(ServerId id, const Watched& watched) const {
  const Peer* peer = peers_->Find(id);
  return peer != nullptr && peer->incarnation == watched.incarnation ? peer
                                                                     : nullptr;
}

void PeerWatch::Tick() {
  const int64_t now_ns = runtime_->now_ns;
  for (auto& [id, watched] : watched_) {
    // One sample a tick, so that one stall counts once.
    if (watched.probe_ns >= 0) {
      watched.probes.Add(std::exchange(watched.probe_ns, -1), now_ns);
    }
    watched.probes.AdoptAfter(kNewRouteNs, now_ns);
    const uint64_t median_us = watched.probes.MedianUs(now_ns);
    usual_probes_.at(id).Add(median_us, now_ns);
    if (watched.is_shared ||
        IsSlowBeside(median_us, watched.probes.best_us())) {
      watched.needed_at_ns = now_ns;
    }
    Probe(id, watched);
  }
  std::erase_if(watched_, [now_ns](const auto& entry) {
    return now_ns - entry.second.needed_at_ns > kKeepWatchingNs;
  });
}

void PeerWatch::Probe(ServerId id, Watched& watched) {
  if (watched.chain.value == 0) return;
  fabric::Fabric& fabric = *runtime_->fabric;
  const size_t open = watched.posted_ns.size();
  if (open == kMaxOpenProbes ||
      (open > 0 && fabric.FreeSlots(watched.chain) <= kSlotsLeftForWork)) {
    return;
  }
  const WorkCookie cookie{.kind = WorkKind::kProbe,
                          .index = kPeerProbeIndex,
                          .epoch_low = id.value()};
  const fabric::WorkRequest probe{.opcode = fabric::Opcode::kWrite,
                                  .signaled = true,
                                  .cookie = cookie.Encode()};
  if (fabric.Post(watched.chain, std::span(&probe, 1)) ==
      fabric::PostResult::kOk) {
    watched.posted_ns.push_back(runtime_->now_ns);
  }
}

void PeerWatch::OnProbeDone(const WorkCookie& cookie,
                            const fabric::Event& event) {
  if (cookie.index != kPeerProbeIndex ||
      event.outcome != fabric::Outcome::kOk) {
    return;
  }
  const auto it = watched_.find(ServerId(cookie.epoch_low));
  if (it == watched_.end()) return;
  Watched& watched = it->second;
  if (watched.chain != event.connection || watched.posted_ns.empty()) return;
  watched.probe_ns =
      std::max(watched.probe_ns, runtime_->now_ns - watched.posted_ns.front());
  watched.posted_ns.pop_front();
}

bool PeerWatch::Look() {
  bool has_news = false;
  for (auto& [id, watched] : watched_) {
    has_news |= LookAtConnections(PeerOf(id, watched), watched);
    has_news |= watched.fails_over_fast && LookAtAcknowledgements(watched);
  }
  return has_news;
}

bool PeerWatch::LookAtConnections(const Peer* peer, Watched& watched) const {
  const int64_t now_ns = runtime_->now_ns;
  const fabric::ConnectionId chain = peer != nullptr && peer->chain_up
                                         ? peer->out_chain
                                         : fabric::ConnectionId();
  if (std::exchange(watched.chain, chain) != chain) watched.posted_ns.clear();
  if (!watched.fails_over_fast) return false;
  const bool is_up = peer != nullptr && peer->up();
  const bool was_up = std::exchange(watched.was_up, is_up);
  if (was_up && !is_up) watched.redial_until_ns = now_ns + kAwaitRedialNs;
  const bool wait_ends = watched.redial_until_ns != 0 &&
                         (is_up || now_ns >= watched.redial_until_ns);
  if (wait_ends) watched.redial_until_ns = 0;
  // It outlasts the peer, which is forgotten once the coordinator has lost it.
  const bool failed = !is_up && (watched.redial_failed ||
                                 (peer != nullptr && peer->dial_failed));
  return std::exchange(watched.redial_failed, failed) != failed || wait_ends;
}

bool PeerWatch::LookAtAcknowledgements(Watched& watched) const {
  const int64_t now_ns = runtime_->now_ns;
  const int64_t before_ns = watched.unacknowledged_ns;
  // The time in which this process did not run is not the peer's fault.
  const int64_t at_most_ns =
      before_ns + std::min(now_ns - watched.looked_at_ns, 3 * kLookEveryNs);
  watched.looked_at_ns = now_ns;
  if (watched.chain.value == 0) {
    watched.unacknowledged_ns = before_ns >= kTimedOutNs ? at_most_ns : 0;
  } else if (watched.posted_ns.empty()) {
    watched.unacknowledged_ns = 0;
  } else {
    watched.unacknowledged_ns =
        std::min(runtime_->fabric->UnacknowledgedNs(watched.chain), at_most_ns);
  }
  return StepOf(watched.unacknowledged_ns) != StepOf(before_ns);
}

int64_t PeerWatch::NextLookNs() const {
  int64_t next_ns = INT64_MAX;
  for (const auto& [id, watched] : watched_) {
    if (!watched.fails_over_fast) continue;
    const bool is_waiting =
        watched.posted_ns.empty()
            ? watched.unacknowledged_ns > 0 &&
                  watched.unacknowledged_ns < kLookForNs
            : watched.looked_at_ns - watched.posted_ns.front() < kLookForNs;
    if (is_waiting) {
      next_ns = std::min(next_ns, watched.looked_at_ns + kLookEveryNs);
    }
    if (watched.redial_until_ns != 0) {
      next_ns = std::min(next_ns, watched.redial_until_ns);
    }
  }
  return next_ns;
}

bool PeerWatch::AwaitsProbe() const {
  return std::ranges::any_of(watched_, [](const auto& entry) {
    return !entry.second.posted_ns.empty();
  });
}

bool PeerWatch::AwaitsRedial(ServerId id) const {
  const auto it = watched_.find(id);
  return it != watched_.end() && it->second.fails_over_fast &&
         it->second.redial_until_ns != 0;
}

void PeerWatch::FillReport(proto::ServerReport* report) const {
  for (const auto& [id, watched] : watched_) {
    proto::PeerEvidence* evidence = report->add_peer_evidence();
    evidence->set_server_id(id.value());
    evidence->set_incarnation(watched.incarnation.value());
    evidence->set_probe_us(watched.probes.MedianUs(runtime_->now_ns));
    evidence->set_best_probe_us(watched.probes.best_us());
    evidence->set_usual_probe_us(usual_probes_.at(id).us());
    evidence->set_mean_probe_us(watched.probes.MeanUs(runtime_->now_ns));
    if (!watched.fails_over_fast) continue;
    evidence->set_redial_failed(watched.redial_failed);
    if (StepOf(watched.unacknowledged_ns) != 0) {
      evidence->set_unacknowledged_us(
          static_cast<uint64_t>(watched.unacknowledged_ns / 1000));
    }
  }
}

}  // namespace whale::node
