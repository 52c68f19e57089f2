// Carrying out what peers ask for. Everything in a frame may come from somebody
// hostile.
#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "common/clock.h"
#include "fabric/tcp/fabric_impl.h"

namespace whale::fabric::tcp {

void TcpFabric::Serve(Connection& c) {
  c.needs_room = false;
  TakeFrames(c);
  if (c.state == State::kOpen && !c.needs_room && c.is_readable) {
    Receive(c);
    TakeFrames(c);
  }
  if (c.state != State::kOpen) return;
  if (c.is_over && !c.needs_room) {
    return Die(c, Outcome::kRemoteError, WhyOver(c));
  }
  // At once: the peer waits, and this end's own code may take long.
  if (!c.answers.empty()) {
    ++served_;
    Transmit(c);
  }
  if (c.state == State::kOpen) c.input.GiveBack();
}

void TcpFabric::Receive(Connection& c) {
  const std::span<std::byte> room = c.input.Room();
  if (room.empty()) {
    c.needs_room = needs_poll_ = true;
    return;
  }
  const Moved moved = c.stream->Receive(room);
  taken_bytes_ += moved.bytes;
  c.input.Add(moved.bytes);
  c.is_over = moved.is_over;
  c.is_readable =
      !moved.is_over && (!moved.is_blocked || (c.is_ending && moved.bytes > 0));
  if (c.is_refusing) c.input.Take(c.input.size());
}

void TcpFabric::TakeFrames(Connection& c) {
  while (c.state == State::kOpen && !c.is_refusing) {
    if (!c.in_frame) {
      if (c.input.size() < sizeof(FrameHeader)) return;
      std::memcpy(&c.frame, c.input.data(), sizeof(FrameHeader));
      c.input.Take(sizeof(FrameHeader));
      c.done_bytes = 0;
      c.in_frame = true;
    }
    if (!TakeFrame(c)) return;
    c.in_frame = false;
  }
}

bool TcpFabric::TakeFrame(Connection& c) {
  switch (c.frame.kind) {
    case FrameKind::kWrite:
    case FrameKind::kWriteWithImm:
      return TakeWrite(c);
    case FrameKind::kRead:
      return TakeRead(c);
    case FrameKind::kFlush:
      return TakeFlush(c);
    case FrameKind::kAppend:
      return TakeAppend(c);
    case FrameKind::kMessage:
      return TakeMessage(c);
    case FrameKind::kDone:
    case FrameKind::kData:
    case FrameKind::kRefused:
      return TakeAnswer(c);
    case FrameKind::kHello:
    case FrameKind::kAccept:
    case FrameKind::kReject:
      break;
  }
  return Break(c, "sent what is no frame");
}

std::byte* TcpFabric::FindTarget(const Connection& c,
                                 bool Access::*right) const {
  return regions_.Find(
      {.key = c.frame.key,
       .address = c.frame.address,
       .length_bytes = c.frame.length_bytes,
       .right = right,
       .both_trust = c.trusted && (c.frame.flags & kSenderTrusts) != 0});
}

// Aligned words stay whole: a copy that has to go on later ends between two.
bool TcpFabric::CopyPayload(Connection& c, std::byte* to) {
  to += c.done_bytes;
  const size_t left = c.frame.length_bytes - c.done_bytes;
  size_t part = std::min(left, c.input.size());
  if (part < left) {
    part -= std::min(part, (reinterpret_cast<uintptr_t>(to) + part) % 8);
  }
  if (part > 0) std::memcpy(to, c.input.data(), part);
  c.input.Take(part);
  c.done_bytes += static_cast<uint32_t>(part);
  return part == left;
}

bool TcpFabric::TakeWrite(Connection& c) {
  if (c.done_bytes < c.frame.length_bytes) {
    std::byte* const target = FindTarget(c, &Access::remote_write);
    if (target == nullptr) return RefuseRequest(c);
    if (!CopyPayload(c, target)) return false;
  }
  if (c.frame.kind == FrameKind::kWriteWithImm) {
    Event* const event = NextEvent(c, EventKind::kReceivedImm);
    if (event == nullptr) return false;
    event->immediate = c.frame.immediate;
    event->length_bytes = c.frame.length_bytes;
  }
  RequestDone(c);
  return true;
}

bool TcpFabric::TakeRead(Connection& c) {
  if (c.frame.length_bytes == 0) {
    c.frame.flags |= kAsksForAnswer;
    RequestDone(c);
    return true;
  }
  if (FindTarget(c, &Access::remote_read) == nullptr) return RefuseRequest(c);
  return Answered(c, {.kind = FrameKind::kData,
                      .number = ++c.taken,
                      .length_bytes = c.frame.length_bytes,
                      .key = c.frame.key,
                      .address = c.frame.address,
                      .both_trust = (c.frame.flags & kSenderTrusts) != 0});
}

bool TcpFabric::TakeFlush(Connection& c) {
  if (c.frame.length_bytes > 0) {
    const std::byte* const target = FindTarget(c, &Access::remote_write);
    if (target == nullptr) return RefuseRequest(c);
    if (options_.persist) {
      const uint64_t ticket =
          c.appends.stream == nullptr
              ? options_.persist(target, c.frame.length_bytes)
              : PersistForSender(c, target, c.frame.length_bytes);
      if (options_.is_durable) c.ticket = ticket;
    }
  }
  RequestDone(c);
  return true;
}

bool TcpFabric::TakeMessage(Connection& c) {
  const uint32_t length = c.frame.length_bytes;
  if (length >
      (c.has_long_messages ? kMaxLongMessageBytes : kMaxMessageBytes)) {
    return Break(c, "sent too long a message");
  }
  if (c.done_bytes == 0 && !HandOutMessage(c)) return false;
  const size_t part = std::min<size_t>(length - c.done_bytes, c.input.size());
  c.input.Take(part);
  c.done_bytes += static_cast<uint32_t>(part);
  return c.done_bytes == length;
}

bool TcpFabric::HandOutMessage(Connection& c) {
  // A message that waits for its rest holds a buffer. In a crowd that sends
  // long messages, nearly every connection would.
  const bool is_cut = c.input.size() < c.frame.length_bytes;
  if (is_cut && (c.input.size() < kMaxMessageBytes || listeners_.empty() ||
                 !IsShortOfMemory())) {
    return false;
  }
  Event* const event = NextEvent(c, EventKind::kReceived);
  if (event == nullptr) return false;
  event->data = c.input.data();
  event->length_bytes = is_cut ? kMaxMessageBytes : c.frame.length_bytes;
  if (is_cut) event->outcome = Outcome::kCanceled;
  if (c.unanswered > 0) SetUnanswered(c, c.unanswered - 1);
  if (!c.input.pinned()) {
    c.input.Pin();
    handed_out_.push_back(c.id);
  }
  return true;
}

Event* TcpFabric::NextEvent(Connection& c, EventKind kind) {
  if (room_.empty()) {
    c.needs_room = needs_poll_ = true;
    return nullptr;
  }
  Event& event = room_.front();
  room_ = room_.subspan(1);
  event = Event{.kind = kind, .connection = c.id};
  return &event;
}

void TcpFabric::RequestDone(Connection& c) {
  ++c.taken;
  if ((c.frame.flags & kAsksForAnswer) != 0) {
    Answered(c,
             {.kind = FrameKind::kDone, .number = c.taken, .ticket = c.ticket});
  }
}

bool TcpFabric::RefuseRequest(Connection& c) {
  Answered(c, {.kind = FrameKind::kRefused, .number = ++c.taken});
  BeginToRefuse(c);
  return false;
}

void TcpFabric::BeginToRefuse(Connection& c) {
  c.is_refusing = true;
  c.since_ns = BootClock().NowNs();
  ++refusals_;
  c.input.Take(c.input.size());
}

bool TcpFabric::Break(Connection& c, std::string_view what) {
  Die(c, Outcome::kRemoteError,
      absl::StrCat("tcp: ", c.name, " ", std::string(what),
                   "; use the same release on both sides"));
  return false;
}

}  // namespace whale::fabric::tcp
