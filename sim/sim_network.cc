#include "sim/sim_network.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "sim/sim_fabric.h"

namespace whale::sim {

using fabric::Opcode;
using fabric::Outcome;

inline constexpr int64_t kReceiverNotReadyNs = 20 * kMicrosecond;
inline constexpr int64_t kLinkRetryNs = 1 * kMillisecond;
inline constexpr int64_t kStallRetryNs = 10 * kMillisecond;

Cpu* CpuOf(const Half& half) {
  return half.fabric == nullptr ? nullptr : half.fabric->cpu();
}

int64_t SimNetwork::Delay(uint32_t from, uint32_t to) {
  int64_t delay =
      world_->random().Chance(options_.slow_chance)
          ? world_->Between(0, options_.slow_delay_ns)
          : world_->Between(options_.min_delay_ns, options_.max_delay_ns);
  int64_t factor = 1;
  for (uint32_t node : {from, to}) {
    auto it = slowness_.find(node);
    if (it != slowness_.end()) factor = std::max(factor, it->second);
  }
  return delay * factor + links_.DelayNs(from, to);
}

void SimNetwork::FailLink(uint32_t from, uint32_t to, LinkFault fault) {
  failed_[{from, to}] = {fault, last_connection_};
  if (fault != LinkFault::kRefuseDials) return;
  std::vector<HalfPtr> dialed;
  for (const auto& [address, fabric] : fabrics_) {
    if (fabric->node() != from) continue;
    for (const auto& [id, half] : fabric->connections()) {
      const HalfPtr peer = half->peer.lock();
      if (half->has_dialed && half->state == Half::State::kOpen &&
          peer != nullptr && peer->node == to) {
        dialed.push_back(half);
      }
    }
  }
  for (const HalfPtr& half : dialed) {
    half->fabric->Kill(half, Outcome::kRemoteError, "connection reset");
  }
}

bool SimNetwork::IsStalled(const Half& from, const Half& to) const {
  if (HasFault(from.node, to.node, LinkFault::kStall)) return true;
  const Half& dialer = from.has_dialed ? from : to;
  const Half& listener = from.has_dialed ? to : from;
  const auto it = failed_.find({dialer.node, listener.node});
  if (it == failed_.end()) return false;
  return it->second.fault == LinkFault::kStallDials ||
         (it->second.fault == LinkFault::kStallExisting &&
          dialer.id.value <= it->second.last_connection);
}

void SimNetwork::AfterStall(int64_t delay_ns, const HalfPtr& from,
                            const HalfPtr& to, std::function<void()> action) {
  world_->After(delay_ns, [this, from, to, action = std::move(action)] {
    if (!IsStalled(*from, *to)) return action();
    AfterStall(kStallRetryNs, from, to, action);
  });
}

void SimNetwork::Calm() {
  options_.slow_chance = 0;
  options_.slow_land_chance = 0;
  options_.lost_packet_chance = 0;
  slowness_.clear();
  HealAllLinks();
  RepairLinks();
}

std::string SimNetwork::Unfinished() const {
  std::string text;
  for (const auto& [address, fabric] : fabrics_) {
    for (const auto& [id, half] : fabric->connections()) {
      const HalfPtr peer = half->peer.lock();
      if (half->outstanding.empty() && half->wire.empty()) continue;
      absl::StrAppend(&text, "\n  connection ", id, " of ", address, " to ",
                      peer == nullptr ? 0 : peer->node, ": ",
                      half->outstanding.size(), " unfinished, ",
                      half->wire.size(), " on the wire, ", half->used_slots,
                      " slots used");
    }
  }
  return text;
}

bool SimNetwork::MayLand(uint32_t from, uint32_t to) const {
  for (const auto& [address, fabric] : fabrics_) {
    for (const auto& [id, half] : fabric->all_connections()) {
      const HalfPtr peer = half->peer.lock();
      if (half->node == to && peer != nullptr && peer->node == from &&
          !half->landing.empty()) {
        return true;
      }
    }
  }
  return false;
}

bool SimNetwork::KillRandomConnection() {
  std::vector<HalfPtr> open;
  for (auto& [address, fabric] : fabrics_) {
    for (auto& [id, half] : fabric->connections()) {
      if (half->state == Half::State::kOpen) open.push_back(half);
    }
  }
  if (open.empty()) return false;
  HalfPtr half = open[world_->random().Below(open.size())];
  half->fabric->Kill(half, Outcome::kRemoteError, "connection broke");
  return true;
}

void SimNetwork::KillConnectionsOf(uint32_t node) {
  std::vector<HalfPtr> open;
  for (auto& [address, fabric] : fabrics_) {
    if (fabric->node() != node) continue;
    for (auto& [id, half] : fabric->connections()) {
      if (half->state == Half::State::kOpen) open.push_back(half);
    }
  }
  for (const HalfPtr& half : open) {
    half->fabric->Kill(half, Outcome::kRemoteError, "connection broke");
  }
}

void SimNetwork::Attach(SimFabric* fabric) {
  WHALE_CHECK_MSG(fabrics_.emplace(fabric->address(), fabric).second,
                  "a node has one fabric at a time");
}

void SimNetwork::Detach(SimFabric* fabric, bool crashed) {
  fabrics_.erase(fabric->address());
  for (const auto& [id, half] : fabric->all_connections()) {
    if (crashed) {
      const size_t kept = world_->random().Below(half->landing.size() + 1);
      for (size_t i = 0; i < kept; ++i) Store(half->landing[i]);
    }
    FenceOff(half);
    End(half, "the process is gone");
    half->fabric = nullptr;
  }
  for (auto it = regions_.begin(); it != regions_.end();) {
    if (it->second->fabric == fabric) {
      it->second->registered = false;
      it = regions_.erase(it);
    } else {
      ++it;
    }
  }
}

std::shared_ptr<Region> SimNetwork::AddRegion(Region region) {
  region.number = ++last_region_;
  auto shared = std::make_shared<Region>(region);
  regions_[region.number] = shared;
  return shared;
}

// ------------------------------------------------------------ connecting

void SimNetwork::Connect(const HalfPtr& half, const std::string& address,
                         std::vector<std::byte> hello) {
  const int64_t give_up = world_->now_ns() + options_.retry_ns;
  half->has_dialed = true;
  // A request that meets a cut link is repeated until it is given up.
  auto attempt = [this, half, address, hello = std::move(hello),
                  give_up](auto& self) -> void {
    if (half->state != Half::State::kConnecting || half->fabric == nullptr) {
      return;
    }
    auto it = fabrics_.find(address);
    const uint32_t to = it == fabrics_.end() ? 0 : it->second->node();
    const bool cut = LinkIsCut(half->node, to) ||
                     HasFault(half->node, to, LinkFault::kStall) ||
                     HasFault(half->node, to, LinkFault::kStallDials);
    if (it == fabrics_.end() || (cut && world_->now_ns() >= give_up) ||
        HasFault(half->node, to, LinkFault::kRefuseDials)) {
      half->state = Half::State::kDead;
      half->fabric->PushConnectFailed(
          half, address + (cut ? " does not answer" : " is not there"));
      return;
    }
    if (cut) {
      world_->After(kLinkRetryNs, [self]() mutable { self(self); });
      return;
    }
    auto other = std::make_shared<Half>();
    other->fabric = it->second;
    other->node = it->second->node();
    other->id = {NextConnection()};
    other->state = Half::State::kOffered;
    other->hello = hello;
    other->peer = half;
    half->peer = other;
    it->second->OfferConnection(other);
  };
  world_->After(Delay(half->node, half->node),
                [attempt]() mutable { attempt(attempt); });
}

void SimNetwork::Accept(const HalfPtr& half, std::vector<std::byte> hello) {
  HalfPtr peer = half->peer.lock();
  if (peer == nullptr || peer->state != Half::State::kConnecting) {
    half->fabric->Kill(half, Outcome::kRemoteError, "the caller gave up");
    return;
  }
  half->fabric->PushConnected(half);
  // The caller learns it with the first thing that comes back to it.
  auto arrive = [this, peer, half,
                 hello = std::move(hello)](auto& self) mutable -> void {
    if (peer->state != Half::State::kConnecting || peer->fabric == nullptr) {
      return;
    }
    if (half->state != Half::State::kOpen) {
      peer->state = Half::State::kDead;
      peer->fabric->PushConnectFailed(peer, "the peer is gone");
      return;
    }
    if (LinkIsCut(half->node, peer->node) || IsStalled(*half, *peer)) {
      world_->After(kLinkRetryNs, [self]() mutable { self(self); });
      return;
    }
    peer->state = Half::State::kOpen;
    peer->hello = hello;
    peer->fabric->PushConnected(peer);
    SchedulePump(half, world_->now_ns());
  };
  world_->After(Delay(half->node, peer->node),
                [arrive]() mutable { arrive(arrive); });
}

void SimNetwork::Reject(const HalfPtr& half, const std::string& reason) {
  half->state = Half::State::kDead;
  HalfPtr peer = half->peer.lock();
  if (peer == nullptr) return;
  world_->After(Delay(half->node, peer->node), [peer, reason] {
    if (peer->state != Half::State::kConnecting || peer->fabric == nullptr) {
      return;
    }
    peer->state = Half::State::kDead;
    peer->fabric->PushConnectFailed(peer, reason);
  });
}

void SimNetwork::End(const HalfPtr& half, const std::string& reason) {
  if (half->state == Half::State::kDead) return;
  half->state = Half::State::kDead;
  half->outstanding.clear();
  if (half->trusts_peer && half->fabric != nullptr) {
    half->fabric->AddStall(options_.end_connection_ns);
  }
  // What the adapter has not read from memory is gone; of the rest an
  // arbitrary part, from the front, is still on its way.
  size_t kept = 0;
  while (kept < half->wire.size() && half->wire[kept]->captured) ++kept;
  half->wire.resize(kept == 0 ? 0 : world_->random().Below(kept + 1));
  TellPeer(half, reason);
}

void SimNetwork::TellPeer(const HalfPtr& half, const std::string& reason) {
  HalfPtr peer = half->peer.lock();
  if (peer == nullptr) return;
  int64_t delay = Delay(half->node, peer->node);
  if (LinkIsCut(half->node, peer->node)) delay += options_.retry_ns;
  if (options_.notices_ends_late && world_->random().Chance(0.3)) {
    delay += world_->Between(0, options_.retry_ns);
  }
  AfterStall(delay, half, peer, [this, half, peer, reason] {
    CutWire(*half);
    if (peer->fabric == nullptr || peer->state == Half::State::kDead) return;
    if (peer->state == Half::State::kConnecting) {
      peer->state = Half::State::kDead;
      peer->fabric->PushConnectFailed(peer, reason);
      return;
    }
    peer->fabric->Kill(peer, Outcome::kRemoteError, reason);
  });
}

void SimNetwork::CutWire(Half& half) {
  half.wire_cut = true;
  half.wire.clear();
  links_.Drop(half.node, half.id);
}

void SimNetwork::FenceOff(const HalfPtr& half) {
  half->fenced = true;
  half->landing.clear();
  for (const fabric::Filled& slot : std::exchange(half->open_slots, {})) {
    half->stream->slots.Void(slot.position, slot.slot_bytes);
  }
}

// --------------------------------------------------------------- sending

void SimNetwork::Send(const HalfPtr& half, std::shared_ptr<Work> work) {
  HalfPtr peer = half->peer.lock();
  const uint32_t to = peer == nullptr ? half->node : peer->node;
  const size_t bytes = work->sent_bytes();
  const int64_t delay_ns = Delay(half->node, to);
  // The adapter reads local memory at once, or only when it must.
  const bool now = work->is_message || work->request.inline_data ||
                   world_->random().Chance(0.5);
  if (now) Capture(half, work);
  const bool has_packet = !work->joins_next;
  half->wire.push_back(work);
  auto travel = [this, half, work = std::move(work),
                 delay_ns](int64_t left_ns) {
    work->ready_ns = left_ns + delay_ns;
    if (!half->wire.empty()) SchedulePump(half, half->wire.front()->ready_ns);
  };
  if (Cpu* const cpu = CpuOf(*half)) {
    return travel(has_packet ? cpu->host().Transmit(cpu->free_at_ns(), bytes)
                             : cpu->free_at_ns());
  }
  links_.Transmit(half->node, half->id, world_->now_ns(), bytes, travel);
}

void SimNetwork::Capture(const HalfPtr& from,
                         const std::shared_ptr<Work>& work) {
  if (work->captured) return;
  work->captured = true;
  const fabric::WorkRequest& request = work->request;
  if (!CarriesBytes(request.opcode)) return;
  const auto* local = static_cast<const std::byte*>(request.local);
  work->data.assign(local, local + request.length_bytes);
}

void SimNetwork::SchedulePump(const HalfPtr& half, int64_t at_ns) {
  if (half->pumping || half->wire.empty() || at_ns == Work::kUnsent) return;
  half->pumping = true;
  world_->At(at_ns, [this, half] {
    half->pumping = false;
    Pump(half);
  });
}

void SimNetwork::Stuck(const HalfPtr& half, int64_t again_ns,
                       const char* reason) {
  if (half->stuck_since_ns < 0) half->stuck_since_ns = world_->now_ns();
  const int64_t since = half->stuck_since_ns;
  if (world_->now_ns() - since >= options_.retry_ns) {
    CutWire(*half);
    if (half->fabric != nullptr && half->state == Half::State::kOpen) {
      half->fabric->Kill(half, Outcome::kRemoteError, reason);
    }
    return;
  }
  SchedulePump(half, world_->now_ns() + again_ns);
}

void SimNetwork::Pump(const HalfPtr& half) {
  HalfPtr peer = half->peer.lock();
  while (!half->wire.empty() && !half->wire_cut) {
    std::shared_ptr<Work> work = half->wire.front();
    if (work->ready_ns > world_->now_ns()) {
      SchedulePump(half, work->ready_ns);
      return;
    }
    if (peer == nullptr || Drops(half->node, peer->node, work->sent_bytes())) {
      return Stuck(half, kLinkRetryNs, "the peer does not answer");
    }
    if (IsStalled(*half, *peer)) {
      return SchedulePump(half, world_->now_ns() + kStallRetryNs);
    }
    // The accepting side may send before the caller knows.
    if (peer->state == Half::State::kConnecting) {
      return Stuck(half, kReceiverNotReadyNs, "the peer does not answer");
    }
    if (!HasMemory(half, *work)) {
      // Less and less often, lest a long silence be nothing but this.
      const int64_t waited_ns = world_->now_ns() - half->requested_at_ns;
      SchedulePump(half, world_->now_ns() +
                             std::max(kReceiverNotReadyNs, waited_ns / 10));
      return;
    }
    if (!Receive(half, work)) {
      if (work->request.opcode == Opcode::kAppend) return;
      return Stuck(half, kReceiverNotReadyNs, "the peer has no receive buffer");
    }
    half->stuck_since_ns = -1;
    half->wire.pop_front();
  }
}

bool SimNetwork::IsBlocked(const Half& half, const Half& peer) const {
  return Drops(half.node, peer.node, 0) || Drops(peer.node, half.node, 0) ||
         IsStalled(half, peer) || IsStalled(peer, half);
}

bool SimNetwork::WaitsForLink(const Half& half) const {
  const HalfPtr peer = half.peer.lock();
  return peer != nullptr && links_.HasBacklog(half.node, half.id) &&
         !IsBlocked(half, *peer);
}

// The simulated NIC acknowledges for a stopped process, as kernels and NICs do.
int64_t SimNetwork::UnacknowledgedNs(const Half& half) const {
  const HalfPtr peer = half.peer.lock();
  if (peer == nullptr || half.outstanding.empty() ||
      options_.process_hands_over_memory) {
    return 0;
  }
  // Bytes trickle through a full link, and a flush has arrived before it waits.
  if (!IsBlocked(half, *peer) &&
      (options_.links.has_rate() ||
       half.outstanding.front()->request.opcode == Opcode::kRemoteFlush)) {
    return 0;
  }
  const int64_t round_trip_ns =
      2 * (options_.max_delay_ns + links_.DelayNs(half.node, peer->node));
  return std::max<int64_t>(
      world_->now_ns() - half.acknowledged_at_ns - 2 * round_trip_ns, 0);
}

bool SimNetwork::HasMemory(const HalfPtr& from, const Work& work) {
  if (!options_.process_hands_over_memory || work.is_message) return true;
  const uint64_t region = work.request.remote_key >> 32;
  const HalfPtr to = from->peer.lock();
  if (region == 0 || to == nullptr || to->fabric == nullptr ||
      from->regions.contains(region)) {
    return true;
  }
  if (from->requested_region != region) {
    from->requested_region = region;
    from->requested_at_ns = world_->now_ns();
    from->requested_at_poll = to->fabric->polls();
    WakeNode(to->node);
    return false;
  }
  if (to->fabric->polls() == from->requested_at_poll) return false;
  from->regions.insert(region);
  return true;
}

// ------------------------------------------------------------- answering

void SimNetwork::Answer(const HalfPtr& from, const HalfPtr& to,
                        const std::shared_ptr<Work>& work, Outcome outcome,
                        int64_t not_before_ns) {
  if (Cpu* const cpu = CpuOf(*to);
      cpu != nullptr && work->request.opcode == Opcode::kRead) {
    not_before_ns = cpu->host().Transmit(world_->now_ns(), work->data.size());
  }
  const int64_t ready_ns = std::max(world_->now_ns(), not_before_ns);
  const uint32_t node = to->node;
  auto travel = [=, this, delay_ns = Delay(node, from->node)](int64_t left_ns) {
    world_->At(left_ns + delay_ns, [this, from, work, outcome, node] {
      Finish(from, work, outcome, node, world_->now_ns());
    });
  };
  const bool fetches = work->request.opcode == Opcode::kRead;
  if (!fetches && !work->request.signaled) return travel(ready_ns);
  links_.Transmit(node, to->id, ready_ns, fetches ? work->data.size() : 0,
                  travel);
}

void SimNetwork::Finish(const HalfPtr& from, const std::shared_ptr<Work>& work,
                        Outcome outcome, uint32_t answering_node,
                        int64_t since_ns) {
  if (from->fabric == nullptr || from->state != Half::State::kOpen) return;
  const HalfPtr peer = from->peer.lock();
  const bool stalled = peer != nullptr && IsStalled(*peer, *from);
  const bool fetches = work->request.opcode == Opcode::kRead;
  if (stalled ||
      Drops(answering_node, from->node, fetches ? work->data.size() : 0)) {
    if (!stalled && world_->now_ns() - since_ns >= options_.retry_ns) {
      from->fabric->Kill(from, Outcome::kRemoteError,
                         "the peer does not answer");
      return;
    }
    world_->After(kLinkRetryNs, [=, this] {
      Finish(from, work, outcome, answering_node, since_ns);
    });
    return;
  }
  if (outcome == Outcome::kOk && fetches && !work->data.empty()) {
    std::memcpy(work->request.local, work->data.data(), work->data.size());
  }
  work->outcome = outcome;
  work->done = true;
  from->fabric->CompleteDone(from);
}

}  // namespace whale::sim
