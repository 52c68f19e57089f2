// What a simulated adapter does with a request that arrives.
#include <algorithm>
#include <cstring>
#include <utility>

#include "sim/sim_fabric.h"
#include "sim/sim_network.h"

namespace whale::sim {

using fabric::Opcode;
using fabric::Outcome;

namespace {

bool EndsRunOfFlushes(const Half& from, const std::shared_ptr<Work>& work) {
  auto next = std::find(from.outstanding.begin(), from.outstanding.end(), work);
  if (next != from.outstanding.end()) ++next;
  return work->request.signaled || next == from.outstanding.end() ||
         (*next)->request.opcode != Opcode::kRemoteFlush;
}

// As over TCP: flushes run in order, and a run of them takes one sync.
bool SharesSync(const NetworkOptions& options, const Work& work) {
  return options.has_costly_packets &&
         options.flush_method == fabric::FlushMethod::kReceiverFlush &&
         work.request.opcode == Opcode::kRemoteFlush;
}

// Returns when the owner's CPU has persisted the range. As on verbs, a run of
// flushes shares one message, one fence and one reply.
int64_t ChargeReceiverFlush(const Half& from, const std::shared_ptr<Work>& work,
                            Cpu* owner) {
  const bool ends_run = EndsRunOfFlushes(from, work);
  if (ends_run) {
    owner->OnEvent({.kind = fabric::EventKind::kReceived},
                   /*from_client=*/false);
  }
  owner->OnWriteBack();
  if (ends_run) {
    owner->OnFence();
    owner->OnSend(/*to_client=*/false);
  }
  return owner->free_at_ns();
}

// Returns when a WRITE may begin to land: after all to the same bytes.
int64_t EarliestLandingNs(const Half& to, const Region* region, size_t offset,
                          size_t bytes) {
  int64_t at_ns = to.last_in_order_ns;
  for (auto it = to.landing.rbegin();
       it != to.landing.rend() && it->at_ns > at_ns; ++it) {
    if (it->region.get() == region && it->offset < offset + bytes &&
        offset < it->offset + it->data.size()) {
      at_ns = it->at_ns;
    }
  }
  return at_ns;
}

}  // namespace

bool SimNetwork::Receive(const HalfPtr& from,
                         const std::shared_ptr<Work>& work) {
  HalfPtr to = from->peer.lock();
  const bool gone = to == nullptr || to->fabric == nullptr ||
                    to->state == Half::State::kDead || to->fenced;
  if (gone) {
    // A message has no completion, so the request after it gets the error.
    if (work->is_message) return true;
    from->wire_cut = true;
    if (to != nullptr) Answer(from, to, work, Outcome::kRemoteError, 0);
    return true;
  }
  const bool needs_buffer =
      work->is_message || work->request.opcode == Opcode::kWriteWithImm;
  if (needs_buffer && !to->fabric->HasReceiveBuffer()) return false;
  if (work->is_message) {
    --from->open_messages;
    // Taken now, seen once the WRITEs before it have landed.
    to->fabric->PushMessage(to, std::move(work->data));
    return true;
  }
  if (work->outcome != Outcome::kOk) {  // refused by the own adapter
    from->wire_cut = true;
    Answer(from, to, work, work->outcome, 0);
    return true;
  }
  Capture(from, work);
  switch (work->request.opcode) {
    case Opcode::kWrite:
    case Opcode::kWriteWithImm:
      ReceiveWrite(from, to, work);
      break;
    case Opcode::kAppend:
      return ReceiveAppend(from, to, work);
    case Opcode::kRead:
    case Opcode::kRemoteFlush:
      ReceiveFetch(from, to, work);
      break;
  }
  return true;
}

std::shared_ptr<Region> SimNetwork::Check(const HalfPtr& from,
                                          const HalfPtr& to,
                                          const fabric::WorkRequest& request,
                                          size_t* offset) const {
  auto it = regions_.find(request.remote_key >> 32);
  if (it == regions_.end()) return nullptr;
  const std::shared_ptr<Region>& region = it->second;
  if (region->fabric != to->fabric || !region->registered) return nullptr;
  const bool is_pool = region->memory != nullptr || region->access.is_volatile;
  if (is_pool && !(from->trusts_peer && to->trusts_peer)) return nullptr;
  const uint32_t grant = request.remote_key & 0xffffffff;
  if (grant >= region->grants.size()) return nullptr;
  const auto [granted_offset, granted_length] = region->grants[grant];
  const uint64_t begin = region->address() + granted_offset;
  const uint64_t into = request.remote_address - begin;
  if (request.remote_address < begin || into > granted_length ||
      request.length_bytes > granted_length - into) {
    return nullptr;
  }
  *offset = granted_offset + into;
  switch (request.opcode) {
    case Opcode::kRead:
      return region->access.remote_read ? region : nullptr;
    default:
      return region->access.remote_write ? region : nullptr;
  }
}

void SimNetwork::ReceiveWrite(const HalfPtr& from, const HalfPtr& to,
                              const std::shared_ptr<Work>& work) {
  size_t offset = 0;
  std::shared_ptr<Region> region = Check(from, to, work->request, &offset);
  if (region == nullptr && work->request.length_bytes > 0) {
    from->wire_cut = true;
    Answer(from, to, work, Outcome::kRemoteAccess, 0);
    return;
  }
  const uint32_t length = work->request.length_bytes;
  const int64_t late_ns = length > 0 ? DrawLateness() : 0;
  if (length > 0) {
    Land(to, region, offset, std::move(work->data), /*is_append=*/false,
         late_ns);
  }
  if (work->request.opcode == Opcode::kWriteWithImm) {
    to->fabric->PushImmediate(to, work->request.immediate, length);
  }
  CompleteWrite(from, to, work, late_ns);
}

int64_t SimNetwork::DrawLateness() {
  Prng& random = world_->random();
  if (!options_.reorders_writes ||
      !random.Chance(options_.passed_write_chance)) {
    return 0;
  }
  return world_->Between(1, random.Chance(options_.lost_packet_chance)
                                ? options_.retry_ns
                                : options_.slow_land_delay_ns);
}

void SimNetwork::CompleteWrite(const HalfPtr& from, const HalfPtr& to,
                               const std::shared_ptr<Work>& work,
                               int64_t late_ns) {
  // Only method `none` promises that completion means visible: then it is
  // answered when all has landed, and not if the target dies before.
  if (options_.flush_method != fabric::FlushMethod::kNone) {
    // The NIC acknowledges a late WRITE only when it has all its packets.
    Answer(from, to, work, Outcome::kOk, world_->now_ns() + late_ns);
    return;
  }
  const int64_t landed_ns = std::max(to->last_landing_ns, world_->now_ns());
  world_->At(landed_ns, [this, from, to, work] {
    const bool alive =
        to->fabric != nullptr && !to->fenced && to->state != Half::State::kDead;
    if (alive) LandNext(to);
    Answer(from, to, work, alive ? Outcome::kOk : Outcome::kRemoteError, 0);
  });
}

void SimNetwork::Land(const HalfPtr& to, const std::shared_ptr<Region>& region,
                      size_t offset, std::vector<std::byte> data,
                      bool is_append, int64_t late_ns) {
  Prng& random = world_->random();
  // Cut at aligned words of the target.
  const size_t first = (8 - offset % 8) % 8;
  const size_t words = data.size() > first ? (data.size() - first) / 8 : 0;
  std::vector<size_t> cuts = {0, data.size()};
  if (words > 0) {
    const size_t pieces = 1 + random.Below(options_.max_pieces);
    for (size_t i = 1; i < pieces; ++i) {
      cuts.push_back(first + 8 * random.Below(words + 1));
    }
  }
  std::sort(cuts.begin(), cuts.end());
  std::vector<Half::Piece> pieces;
  for (size_t i = 1; i < cuts.size(); ++i) {
    if (cuts[i - 1] == cuts[i]) continue;
    pieces.push_back({region,
                      offset + cuts[i - 1],
                      {data.begin() + cuts[i - 1], data.begin() + cuts[i]},
                      0});
  }
  if (random.Chance(options_.shuffle_chance)) {
    for (size_t i = pieces.size(); i > 1; --i) {
      std::swap(pieces[i - 1], pieces[random.Below(i)]);
    }
  }
  if (is_append) pieces.back().ends_append = true;
  const int64_t in_order_ns = std::max(to->last_in_order_ns, world_->now_ns());
  int64_t at =
      std::max({EarliestLandingNs(*to, region.get(), offset, data.size()),
                in_order_ns, world_->now_ns() + late_ns});
  const bool may_be_passed = at > in_order_ns;
  for (Half::Piece& piece : pieces) {
    at += random.Chance(options_.slow_land_chance)
              ? world_->Between(0, options_.slow_land_delay_ns)
              : world_->Between(0, options_.max_land_delay_ns);
    piece.at_ns = at;
    const auto place = std::upper_bound(
        to->landing.begin(), to->landing.end(), at,
        [](int64_t ns, const Half::Piece& other) { return ns < other.at_ns; });
    to->landing.insert(place, std::move(piece));
  }
  if (!may_be_passed) to->last_in_order_ns = at;
  to->last_landing_ns = std::max(to->last_landing_ns, at);
  LandNext(to);
}

void SimNetwork::Store(const Half::Piece& piece) {
  if (!piece.region->registered) return;
  std::byte* const address = piece.region->base + piece.offset;
  SimMemory* const memory = piece.region->memory;
  if (memory != nullptr) memory->OnLanding(address);
  std::memcpy(address, piece.data.data(), piece.data.size());
  if (memory != nullptr) memory->OnLanded(address, piece.data.size());
}

// Lands what is due, and comes back for the rest.
void SimNetwork::LandNext(const HalfPtr& to) {
  while (!to->landing.empty() &&
         to->landing.front().at_ns <= world_->now_ns()) {
    Store(to->landing.front());
    if (to->landing.front().ends_append) FillSlot(*to);
    to->landing.pop_front();
  }
  if (to->landing.empty() || to->next_look_ns <= to->landing.front().at_ns) {
    return;
  }
  to->next_look_ns = to->landing.front().at_ns;
  world_->At(to->next_look_ns, [this, to, at_ns = to->next_look_ns] {
    if (to->next_look_ns != at_ns) return;  // an earlier look took its place
    to->next_look_ns = INT64_MAX;
    LandNext(to);
  });
}

void SimNetwork::ReceiveFetch(const HalfPtr& from, const HalfPtr& to,
                              const std::shared_ptr<Work>& work) {
  // Behind every WRITE before it, but later requests do not wait.
  int64_t at = std::max(to->last_landing_ns, world_->now_ns());
  Cpu* const cpu = CpuOf(*to);
  if (cpu != nullptr && work->request.opcode == Opcode::kRemoteFlush &&
      options_.flush_method == fabric::FlushMethod::kReceiverFlush) {
    at = std::max(at, ChargeReceiverFlush(*from, work, cpu));
  } else if (cpu != nullptr) {
    at += cpu->host().costs().flush_ns;
    if (work->request.opcode == Opcode::kRemoteFlush) {
      at = std::max(at, cpu->host().DurableAt());
    }
  } else if (!SharesSync(options_, *work)) {
    at += Delay(to->node, to->node);
  }
  world_->At(at, [this, from, to, work] { Execute(from, to, work); });
}

void SimNetwork::Execute(const HalfPtr& from, const HalfPtr& to,
                         const std::shared_ptr<Work>& work) {
  if (to->fabric == nullptr || to->fenced || to->state == Half::State::kDead) {
    Answer(from, to, work, Outcome::kRemoteError, 0);
    return;
  }
  LandNext(to);
  const fabric::WorkRequest& request = work->request;
  size_t offset = 0;
  std::shared_ptr<Region> region = Check(from, to, request, &offset);
  if (region == nullptr) {
    from->wire_cut = true;
    Answer(from, to, work, Outcome::kRemoteAccess, 0);
    return;
  }
  std::byte* remote = region->base + offset;
  if (request.opcode == Opcode::kRemoteFlush) {
    if (region->memory != nullptr) {
      const auto answer = [this, from, to, work](bool is_durable) {
        Answer(from, to, work,
               is_durable ? Outcome::kOk : Outcome::kRemoteError, 0);
      };
      if (to->stream != nullptr &&
          to->stream->slots.IsWhole(remote, request.length_bytes)) {
        FlushSlots(*to, answer);
      } else if (SharesSync(options_, *work) &&
                 !EndsRunOfFlushes(*from, work) &&
                 region->memory->disk() != nullptr && !region->memory->lags()) {
        region->memory->disk()->WriteBack(remote, request.length_bytes);
        answer(true);
      } else {
        region->memory->Flush(remote, request.length_bytes, answer);
      }
      return;
    }
  } else {
    // The second half of what is read may be newer than the first.
    const size_t half =
        world_->random().Below(request.length_bytes / 8 + 1) * 8;
    work->data.assign(remote, remote + half);
    world_->After(
        world_->Between(0, options_.max_land_delay_ns),
        [this, from, to, work, region, remote, half] {
          if (to->fabric == nullptr || to->fenced || !region->registered) {
            Answer(from, to, work, Outcome::kRemoteError, 0);
            return;
          }
          work->data.insert(work->data.end(), remote + half,
                            remote + work->request.length_bytes);
          Answer(from, to, work, Outcome::kOk, 0);
        });
    return;
  }
  Answer(from, to, work, Outcome::kOk, 0);
}

}  // namespace whale::sim
