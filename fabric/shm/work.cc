// One-sided work over shared memory: carried out while it is posted, unless
// the peer's memory is yet to be mapped; then it waits, and all of its
// connection behind it.
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/clock.h"
#include "common/inline.h"
#include "common/prefetch.h"
#include "fabric/shm/copy.h"
#include "fabric/shm/fabric_impl.h"

namespace whale::fabric::shm {
namespace {

bool IsEmptyWrite(const WorkRequest& request) {
  return request.length_bytes == 0 && (request.opcode == Opcode::kWrite ||
                                       request.opcode == Opcode::kWriteWithImm);
}

[[gnu::always_inline]] inline void CarryWrite(const WorkRequest& request,
                                              const RemoteRegion& region) {
  std::byte* remote = region.At(request.remote_address);
  CopyIn(remote, request.local, request.length_bytes);
  // Large ones tend to go on where they ended: into logs.
  if (request.length_bytes > kWordCopyMaxBytes) {
    PrefetchForWrite(remote + request.length_bytes, request.length_bytes);
  }
}

std::string WhyFailed(const Connection& c, Outcome outcome) {
  if (outcome == Outcome::kLocalError) {
    return absl::StrCat("shm: a request to ", c.name,
                        " broke the rules: local memory not registered, "
                        "length, or alignment");
  }
  return absl::StrCat(
      "shm: ", c.name,
      outcome == Outcome::kRemoteError
          ? " closed the connection or died"
          : ": the grant does not cover a request, or was revoked");
}

bool HasHungUp(const Connection& c) {
  pollfd socket{.fd = c.socket.get(), .events = POLLRDHUP, .revents = 0};
  int ready = 0;
  do {
    ready = poll(&socket, 1, 0);
  } while (ready < 0 && errno == EINTR);
  return c.peer_gone || ready != 0;
}

}  // namespace

size_t ShmFabric::FreeSlots(ConnectionId connection) const {
  const Connection* c = Find(connection);
  if (c == nullptr || c->state != State::kOpen) return 0;
  // Any of them may carry an immediate or be a flush, which need room in the
  // ring.
  return std::min<size_t>(options_.send_queue_depth - c->used_slots,
                          c->peer_needs_flush ? c->sender.FreeFlushes()
                                              : c->sender.FreeImmediates());
}

PostResult ShmFabric::Post(ConnectionId connection,
                           std::span<const WorkRequest> requests) {
  Connection* c = Find(connection);
  if (c == nullptr || c->state != State::kOpen) return PostResult::kClosed;
  if (requests.size() > options_.send_queue_depth - c->used_slots) {
    return PostResult::kQueueFull;
  }
  if (!ArePlainWrites(*c, requests)) return PostAny(c, requests);
  c->used_slots += static_cast<uint32_t>(requests.size());
  const bool published = PublishReady(*c);  // messages that ended before
  RemoteRegion& region = *c->last_region;
  const bool entered = region.Enter();
  if (entered) {
    for (const WorkRequest& request : requests) CarryWrite(request, region);
  }
  if (!entered || !region.Leave()) {
    FailRequests(*c, requests, Outcome::kRemoteAccess);
    return PostResult::kOk;
  }
  for (const WorkRequest& request : requests) Complete(*c, request);
  if (std::exchange(c->unflushed, false) || published) RingDoorbell(*c);
  return PostResult::kOk;
}

WHALE_INLINE inline bool ShmFabric::ArePlainWrites(
    const Connection& c, std::span<const WorkRequest> requests) const {
  const RemoteRegion* region = c.last_region;
  if (region == nullptr || c.peer_needs_flush || !c.pending.empty()) {
    return false;
  }
  for (const WorkRequest& request : requests) {
    const bool is_plain =
        request.opcode == Opcode::kWrite && request.length_bytes > 0 &&
        request.remote_key == region->key() && region->Allows(request) &&
        (request.inline_data
             ? request.length_bytes <= kMaxInlineBytes
             : regions_.Covers(request.local, request.length_bytes));
    if (!is_plain) return false;
  }
  return !requests.empty();
}

PostResult ShmFabric::PostAny(Connection* c,
                              std::span<const WorkRequest> requests) {
  size_t immediates = 0;
  for (const WorkRequest& request : requests) {
    immediates += request.opcode == Opcode::kWriteWithImm;
  }
  size_t flushes = 0;
  if (c->peer_needs_flush) {
    flushes = static_cast<size_t>(std::ranges::count(
        requests, Opcode::kRemoteFlush, &WorkRequest::opcode));
  }
  if (immediates + flushes > 0 && !c->sender.HasRoomFor(immediates, flushes)) {
    return PostResult::kQueueFull;
  }
  c->used_slots += static_cast<uint32_t>(requests.size());
  PublishReady(*c);  // messages that ended before
  const size_t done =
      c->pending.empty() ? Execute(*c, requests, /*commit_records=*/true) : 0;
  if (c->state != State::kOpen) return PostResult::kOk;  // failed, with events
  if (done < requests.size()) Defer(*c, requests.subspan(done));
  if (PublishReady(*c) || c->unflushed) {
    c->unflushed = false;
    RingDoorbell(*c);
  }
  return PostResult::kOk;
}

size_t ShmFabric::Execute(Connection& c, std::span<const WorkRequest> requests,
                          bool commit_records) {
  size_t begin = 0;
  while (begin < requests.size()) {
    RemoteRegion* region = nullptr;
    Check check = CheckRequest(c, requests[begin], &region);
    if (check == Check::kWait) return begin;
    if (check == Check::kReady && region != nullptr && !region->Enter()) {
      check = Check::kRefused;
    }
    if (check != Check::kReady) {
      if (check == Check::kAppend) check = Append(c, requests[begin]);
      if (check == Check::kWait) return begin;
      if (check == Check::kReady) {
        ++begin;
        continue;
      }
      FailRequests(c, requests.subspan(begin),
                   check == Check::kWrong ? Outcome::kLocalError
                                          : Outcome::kRemoteAccess);
      return requests.size();
    }
    // All that follows to the same memory, under one entry of its guard.
    size_t end = begin;
    RemoteRegion* next = region;
    do {
      if (region != nullptr) Carry(requests[end], *region);
      ++end;
    } while (end < requests.size() &&
             CheckRequest(c, requests[end], &next) == Check::kReady &&
             next == region);
    if (region != nullptr && !region->Leave()) {
      FailRequests(c, requests.subspan(begin), Outcome::kRemoteAccess);
      return requests.size();
    }
    for (; begin < end; ++begin) {
      const WorkRequest& request = requests[begin];
      // After the copy, because this process may be stopped in between.
      if (request.needs_owner && HasHungUp(c)) {
        FailRequests(c, requests.subspan(begin), Outcome::kRemoteError);
        return requests.size();
      }
      if (commit_records && request.opcode != Opcode::kWrite) {
        CommitRecord(c, request);
      }
      if (c.peer_needs_flush && HoldBack(c, request)) continue;
      Complete(c, request);
    }
  }
  return begin;
}

ShmFabric::Check ShmFabric::CheckRequest(Connection& c,
                                         const WorkRequest& request,
                                         RemoteRegion** region) {
  // A request fails in its turn: not before those that wait for a flush.
  const auto fails = [&c](Check how) {
    return c.held.empty() ? how : Check::kWait;
  };
  *region = nullptr;
  if (!LocalMemoryIsFine(request)) {
    return request.opcode == Opcode::kAppend ? Check::kAppend
                                             : fails(Check::kWrong);
  }
  if (IsEmptyWrite(request)) return Check::kReady;
  if (request.remote_key == 0) return fails(Check::kRefused);
  *region = FindRegion(c, request.remote_key);
  if (*region == nullptr) return Check::kWait;
  if (!(*region)->Allows(request)) return fails(Check::kRefused);
  return Check::kReady;
}

bool ShmFabric::LocalMemoryIsFine(const WorkRequest& request) const {
  switch (request.opcode) {
    case Opcode::kWrite:
    case Opcode::kWriteWithImm:
      if (request.inline_data) return request.length_bytes <= kMaxInlineBytes;
      return request.length_bytes == 0 ||
             regions_.Covers(request.local, request.length_bytes);
    case Opcode::kRead:
      return !request.inline_data &&
             (request.length_bytes == 0 ||
              regions_.Covers(request.local, request.length_bytes));
    case Opcode::kRemoteFlush:
      return true;
    case Opcode::kAppend:
      break;  // Append looks itself, so that other requests pay nothing for it
  }
  return false;
}

RemoteRegion* ShmFabric::FindRegion(Connection& c, uint64_t key) {
  if (c.last_region != nullptr && c.last_region->key() == key) {
    return c.last_region;
  }
  for (const auto& region : c.regions) {
    if (region->key() == key) {
      c.last_region = region.get();
      return c.last_region;
    }
  }
  if (c.requested_key == 0) {
    if (!c.PeerOwes()) c.owes_since_ns = BootClock().NowNs();
    c.requested_key = key;
    const RegionRequestBody body{.key = key};
    SendControl(c, PacketType::kRegionRequest,
                std::as_bytes(std::span(&body, 1)));
  }
  return nullptr;
}

void ShmFabric::Carry(const WorkRequest& request, RemoteRegion& region) {
  std::byte* remote = region.At(request.remote_address);
  switch (request.opcode) {
    case Opcode::kWrite:
    case Opcode::kWriteWithImm:
      CarryWrite(request, region);
      return;
    case Opcode::kRead:
      CopyOut(request.local, remote, request.length_bytes);
      return;
    case Opcode::kRemoteFlush:
      return;  // its record asks the owner, if there is anything to do
    case Opcode::kAppend:
      return;  // see Append
  }
}

void ShmFabric::CommitRecord(Connection& c, const WorkRequest& request) {
  if (request.opcode == Opcode::kWriteWithImm) {
    c.sender.CommitImmediate(request.immediate, request.length_bytes);
  } else if (request.opcode == Opcode::kRemoteFlush && c.peer_needs_flush) {
    c.sender.CommitFlush({.key = request.remote_key,
                          .address = request.remote_address,
                          .length_bytes = request.length_bytes});
  }
}

WHALE_INLINE void ShmFabric::Complete(Connection& c,
                                      const WorkRequest& request) {
  ++c.unsignaled;
  if (!request.signaled) return;
  QueuedEvent& queued = queue_.Push();
  queued.event.kind = EventKind::kCompleted;
  queued.event.opcode = request.opcode;
  queued.event.connection = c.id;
  queued.event.cookie = request.cookie;
  queued.freed_slots = c.unsignaled;
  c.unsignaled = 0;
}

void ShmFabric::PushFailure(Connection& c, const WorkRequest& request,
                            Outcome outcome) {
  QueuedEvent& queued = queue_.Push();
  queued.event.kind = EventKind::kCompleted;
  queued.event.outcome = outcome;
  queued.event.opcode = request.opcode;
  queued.event.connection = c.id;
  queued.event.cookie = request.cookie;
}

void ShmFabric::FailRequests(Connection& c,
                             std::span<const WorkRequest> requests,
                             Outcome first) {
  Outcome outcome = FailHeld(c, first);
  for (const WorkRequest& request : requests) {
    PushFailure(c, request, outcome);
    outcome = Outcome::kCanceled;
  }
  Die(c, Outcome::kCanceled, WhyFailed(c, first));
}

void ShmFabric::Defer(Connection& c, std::span<const WorkRequest> requests) {
  for (const WorkRequest& request : requests) {
    PendingWork& work = c.pending.emplace_back();
    work.request = request;
    work.ring_limit = c.sender.committed();
    CommitRecord(c, request);
    if (request.inline_data && request.length_bytes <= kMaxInlineBytes) {
      std::memcpy(work.inline_data.data(), request.local, request.length_bytes);
      work.request.local = work.inline_data.data();
    }
  }
}

void ShmFabric::ResumePending(Connection& c) {
  while (!c.pending.empty()) {
    RemoteRegion* region = nullptr;
    if (CheckRequest(c, c.pending.front().request, &region) == Check::kWait) {
      break;
    }
    PendingWork work = c.pending.front();
    if (work.request.inline_data) work.request.local = work.inline_data.data();
    c.pending.pop_front();
    const size_t done =
        Execute(c, std::span(&work.request, 1), /*commit_records=*/false);
    if (c.state != State::kOpen) return;
    if (done == 0) {  // an append without a slot
      c.pending.push_front(work);
      break;
    }
  }
  if (PublishReady(c)) RingDoorbell(c);
}

}  // namespace whale::fabric::shm
