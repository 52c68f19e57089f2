// Append streams in the simulator: an append takes its slot when it arrives,
// and then lands there as a WRITE does.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "common/status_macros.h"
#include "common/units.h"
#include "sim/sim_fabric.h"
#include "sim/sim_network.h"

namespace whale::sim {

absl::StatusOr<fabric::StreamId> SimFabric::OpenStream(fabric::RegionId region,
                                                       uint64_t offset_bytes,
                                                       uint64_t length_bytes,
                                                       uint32_t slot_bytes) {
  const auto found = regions_.find(region.value);
  fabric::StreamRegion memory;
  if (found != regions_.end()) {
    memory = {found->second->base, found->second->length_bytes,
              found->second->access};
  }
  WHALE_ASSIGN_OR_RETURN(fabric::StreamSlots slots,
                         fabric::StreamSlots::Create(memory, offset_bytes,
                                                     length_bytes, slot_bytes));
  const fabric::StreamId id{++last_stream_};
  streams_[id] = std::make_shared<Stream>(
      Stream{.slots = std::move(slots), .region = found->second});
  return id;
}

fabric::Revocation SimFabric::CloseStream(fabric::StreamId stream) {
  const auto found = streams_.find(stream);
  if (found == streams_.end()) return fabric::Revocation::kFenced;
  for (const auto& [id, half] : all_) {
    if (half->stream == found->second) Revoke(half->id);
  }
  streams_.erase(found);
  return fabric::Revocation::kFenced;
}

bool SimFabric::packs_appends() const {
  return network_->options().packs_appends;
}

void SimFabric::AcceptSender(fabric::ConnectionId connection,
                             std::span<const std::byte> hello,
                             fabric::StreamId stream) {
  const HalfPtr half = Find(connection);
  if (half == nullptr || half->state != Half::State::kOffered) return;
  if (!half->trusts_peer) return Reject(connection, fabric::kSenderNotTrusted);
  const auto found = streams_.find(stream);
  if (found == streams_.end()) return Reject(connection, fabric::kNoSuchStream);
  half->stream = found->second;
  Accept(connection, hello);
}

size_t SimFabric::TakeFilled(fabric::StreamId stream,
                             std::span<fabric::Filled> slots) {
  const auto found = streams_.find(stream);
  return found == streams_.end() ? 0 : found->second->slots.Take(slots);
}

void SimFabric::ReleaseSlots(fabric::StreamId stream, uint64_t end) {
  const auto found = streams_.find(stream);
  if (found == streams_.end()) return;
  found->second->slots.Release(end);
  network_->ResumeSenders(*found->second);
}

void SimNetwork::ResumeSenders(Stream& stream) {
  if (stream.slots.limit() == stream.full_at) return;
  for (const std::weak_ptr<Half>& waiting : std::exchange(stream.waiting, {})) {
    if (const HalfPtr half = waiting.lock()) {
      SchedulePump(half, world_->now_ns());
    }
  }
}

bool SimNetwork::ReceiveAppend(const HalfPtr& from, const HalfPtr& to,
                               const std::shared_ptr<Work>& work) {
  const uint32_t length = work->request.length_bytes;
  Stream* const stream = to->stream.get();
  if (stream == nullptr || !stream->slots.Fits(length) ||
      (stream->region->memory != nullptr && !from->trusts_peer)) {
    from->wire_cut = true;
    Answer(from, to, work, fabric::Outcome::kRemoteAccess, 0);
    return true;
  }
  const auto bytes = static_cast<uint32_t>(
      options_.packs_appends ? RoundUp(length, fabric::kStreamStepBytes)
                             : stream->slots.slot_bytes());
  const std::optional<uint64_t> position = stream->slots.Claim(bytes);
  if (!position) {
    if (stream->waiting.empty()) stream->full_at = stream->slots.limit();
    stream->waiting.emplace_back(from);
    return false;
  }
  to->open_slots.push_back({.position = *position,
                            .slot_bytes = bytes,
                            .length_bytes = length,
                            .from = to->id});
  Land(to, stream->region, stream->slots.At(*position) - stream->region->base,
       std::move(work->data), /*is_append=*/true);
  CompleteWrite(from, to, work);
  return true;
}

void SimNetwork::FillSlot(Half& to) {
  const fabric::Filled slot = to.open_slots.front();
  to.open_slots.pop_front();
  to.stream->slots.Fill(slot);
  to.unflushed_slots.push_back(slot);
}

// Only those of this connection: the others' stay in danger.
void SimNetwork::FlushSlots(Half& to, std::function<void(bool)> done) {
  SimMemory& memory = *to.stream->region->memory;
  const fabric::StreamSlots& slots = to.stream->slots;
  for (const fabric::Filled& slot : std::exchange(to.unflushed_slots, {})) {
    memory.Flush(slots.At(slot.position), slot.length_bytes, [](bool) {});
  }
  memory.Flush(slots.At(0), 0, std::move(done));
}

}  // namespace whale::sim
