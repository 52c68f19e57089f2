// Append streams over shared memory: the sender claims a slot and copies, both
// under the guard of the stream's memory.
#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/clock.h"
#include "common/status_macros.h"
#include "fabric/shm/copy.h"
#include "fabric/shm/fabric_impl.h"

namespace whale::fabric::shm {
namespace {

// Looking at a stopped sender costs system calls.
constexpr int64_t kFenceAgainNs = 50'000'000;

}  // namespace

// ----------------------------------------------------------------- the owner

absl::StatusOr<StreamId> ShmFabric::OpenStream(RegionId region,
                                               uint64_t offset_bytes,
                                               uint64_t length_bytes,
                                               uint32_t slot_bytes) {
  WHALE_ASSIGN_OR_RETURN(
      StreamSlots slots,
      StreamSlots::Create(regions_.ForStream(region), offset_bytes,
                          length_bytes, slot_bytes));
  WHALE_ASSIGN_OR_RETURN(
      SharedMemory table,
      SharedMemory::Create(SlotTable::BytesFor(length_bytes), "whale-slots"));
  WHALE_ASSIGN_OR_RETURN(
      const RegionId table_region,
      Register(table.memory(), {.remote_read = true, .remote_write = true}));
  const StreamBody body{
      .table_key = MakeGrant(table_region, 0, table.size()).key,
      .memory = MakeGrant(region, offset_bytes, length_bytes),
      .slot_bytes = slot_bytes};
  const StreamId id{++last_stream_};
  streams_.try_emplace(id, std::move(slots), std::move(table), table_region,
                       body);
  return id;
}

AppendStream* ShmFabric::FindStream(StreamId id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : &found->second;
}

Revocation ShmFabric::CloseStream(StreamId stream) {
  Revocation result = Revocation::kFenced;
  const AppendStream* const closed = FindStream(stream);
  if (closed == nullptr) return result;
  for (const ConnectionId sender : std::vector(closed->senders())) {
    if (sender != ConnectionId{} && Revoke(sender) != Revocation::kFenced) {
      result = Revocation::kMoveMemory;
    }
  }
  Deregister(closed->table_region());
  streams_.erase(stream);
  return result;
}

void ShmFabric::AcceptSender(ConnectionId connection,
                             std::span<const std::byte> hello,
                             StreamId stream) {
  Connection* const c = Find(connection);
  if (c == nullptr || c->state != State::kRequested) return;
  if (!c->trusted) return Reject(connection, kSenderNotTrusted);
  c->own_stream = FindStream(stream);
  if (c->own_stream == nullptr) return Reject(connection, kNoSuchStream);
  const std::optional<StreamBody> body = c->own_stream->AddSender(connection);
  if (!body) return Reject(connection, "the stream has too many senders");
  // The socket is empty. If it is broken, Accept finds that, too.
  SendPacket(c->socket.get(), PacketType::kStream,
             std::as_bytes(std::span(&*body, 1)), {}, {});
  Accept(connection, hello);
}

// The claim of a sender that is stopped in mid-copy stays open: the slot must
// not be used again before the sender has gone on, or is gone.
void ShmFabric::FenceSender(AppendStream& stream, ConnectionId sender) {
  if (regions_.Revoke(sender) == Revocation::kFenced) {
    stream.RemoveSender(sender);
  } else {
    fence_again_ns_ = BootClock().NowNs() + kFenceAgainNs;
  }
}

void ShmFabric::FenceStoppedSenders() {
  if (BootClock().NowNs() < fence_again_ns_) return;
  fence_again_ns_ = 0;
  for (auto& [id, stream] : streams_) {
    for (const ConnectionId sender : stream.senders()) {
      const Connection* const c = Find(sender);
      if (sender != ConnectionId{} &&
          (c == nullptr || c->state == State::kDead)) {
        FenceSender(stream, sender);
      }
    }
  }
}

size_t ShmFabric::TakeFilled(StreamId stream, std::span<Filled> slots) {
  AppendStream* const found = FindStream(stream);
  if (found == nullptr) return 0;
  if (fence_again_ns_ != 0) FenceStoppedSenders();
  found->Collect();
  return found->slots().Take(slots);
}

void ShmFabric::ReleaseSlots(StreamId stream, uint64_t end) {
  AppendStream* const found = FindStream(stream);
  if (found == nullptr) return;
  found->slots().Release(end);
  ResumeSenders(*found);
}

// As if a packet had come: a sender then tries its pending work again.
void ShmFabric::ResumeSenders(AppendStream& stream) {
  if (!stream.PublishLimit()) return;
  for (const ConnectionId sender : stream.senders()) {
    Connection* const c = Find(sender);
    if (c == nullptr || c->state != State::kOpen) continue;
    c->sender.AnnouncePacket();
    RingDoorbell(*c);
  }
}

// ---------------------------------------------------------------- the sender

void ShmFabric::OnStream(Connection& c, const Packet& packet) {
  StreamBody body{};
  if (packet.body_bytes == sizeof(body)) {
    std::memcpy(&body, packet.body.data(), sizeof(body));
  }
  const uint64_t length_bytes = body.memory.length_bytes;
  if (body.table_key == 0 || body.memory.key == 0 ||
      body.sender >= SlotTable::kMaxSenders || body.slot_bytes == 0 ||
      body.slot_bytes > kMaxSlotBytes || length_bytes < body.slot_bytes ||
      length_bytes > kMaxStreamBytes || length_bytes % kStreamStepBytes != 0) {
    return Die(c, Outcome::kRemoteError,
               absl::StrCat("shm: ", c.name, " offers an impossible stream"));
  }
  c.peer_stream = body;
}

ShmFabric::Check ShmFabric::Append(Connection& c, const WorkRequest& request) {
  // A request fails in its turn: not before those that wait for a flush.
  const auto fails = [&c](Check how) {
    return c.held.empty() ? how : Check::kWait;
  };
  const StreamBody& stream = c.peer_stream;
  const uint32_t length = request.length_bytes;
  if (length == 0 || length > stream.slot_bytes ||
      (request.inline_data ? length > kMaxInlineBytes
                           : !regions_.Covers(request.local, length))) {
    return fails(Check::kWrong);
  }
  RemoteRegion* const table = FindRegion(c, stream.table_key);
  RemoteRegion* const memory = FindRegion(c, stream.memory.key);
  if (table == nullptr || memory == nullptr) return Check::kWait;
  const uint64_t stream_bytes = stream.memory.length_bytes;
  const auto table_bytes =
      static_cast<uint32_t>(SlotTable::BytesFor(stream_bytes));
  if (!table->Allows({.length_bytes = table_bytes}) ||
      reinterpret_cast<uintptr_t>(table->At(0)) % kStreamStepBytes != 0 ||
      !memory->Allows({.length_bytes = static_cast<uint32_t>(stream_bytes),
                       .remote_address = stream.memory.address}) ||
      !memory->Enter()) {
    return fails(Check::kRefused);
  }
  SlotTable slots(table->At(0), stream_bytes);
  const std::optional<SlotTable::Slot> slot =
      slots.Claim(stream.sender, length);
  if (slot) {
    CopyIn(memory->At(stream.memory.address + slot->position % stream_bytes),
           request.local, length);
    slots.Fill(*slot);
  }
  // Fails at once: an append that waited would be carried out twice.
  if (!memory->Leave()) return Check::kRefused;
  if (!slot) return Check::kWait;
  if (!c.peer_needs_flush || !HoldBack(c, request)) Complete(c, request);
  return Check::kReady;
}

}  // namespace whale::fabric::shm
