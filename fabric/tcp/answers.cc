// Answers: to peers, of what was carried out for them, and from peers.
#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "fabric/tcp/fabric_impl.h"

namespace whale::fabric::tcp {
namespace {

// A longer READ is answered in blocks, and other frames may go between them.
constexpr uint32_t kBlockBytes = 32 * 1024;
// Copied ahead of what the socket takes.
constexpr size_t kMostAheadBytes = 128 * 1024;

}  // namespace

// ---------------------------------------------------------------- to the peer

bool TcpFabric::Answered(Connection& c, const Answer& answer) {
  // The last answer speaks for all before it, unless it comes later.
  if (answer.kind == FrameKind::kDone && !c.answers.empty() &&
      c.answers.back().kind == FrameKind::kDone &&
      c.answers.back().ticket == answer.ticket) {
    c.answers.back().number = answer.number;
    return true;
  }
  if (c.answers.size() > kMostRequestsAtOnce) {
    return Break(c, "asks for more than it takes");
  }
  c.answers.push_back(answer);
  return true;
}

void TcpFabric::StageAnswers(Connection& c) {
  while (!c.answers.empty() && c.output.copied_bytes() < kMostAheadBytes) {
    Answer& answer = c.answers.front();
    if (answer.ticket != 0 && !options_.is_durable(answer.ticket)) {
      Hold(c);
      return;
    }
    if (answer.kind == FrameKind::kData) {
      if (StageData(c, answer)) c.answers.pop_front();
      continue;
    }
    AppendFrame(c,
                {.kind = answer.kind,
                 .number = answer.number,
                 .address = answer.address},
                {});
    c.answers.pop_front();
  }
}

void TcpFabric::Hold(Connection& c) {
  if (c.is_held) return;
  c.is_held = true;
  held_.push_back(c.id);
}

void TcpFabric::SendHeld() {
  if (held_.empty()) return;
  sending_.swap(held_);  // both keep their room
  for (const ConnectionId id : sending_) {
    Connection* c = Find(id);
    if (c == nullptr || c->state != State::kOpen) continue;
    c->is_held = false;
    Transmit(*c);
  }
  sending_.clear();
}

// Copies, because the memory may change or go before the socket has room.
// Returns true if that was the last block.
bool TcpFabric::StageData(Connection& c, Answer& answer) {
  const std::byte* const from =
      regions_.Find({.key = answer.key,
                     .address = answer.address,
                     .length_bytes = answer.length_bytes,
                     .right = &Access::remote_read,
                     .both_trust = c.trusted && answer.both_trust});
  if (from == nullptr) {  // deregistered meanwhile
    answer.kind = FrameKind::kRefused;
    answer.address = 0;
    while (c.answers.size() > 1) c.answers.pop_back();
    if (!c.is_refusing) BeginToRefuse(c);
    return false;
  }
  uint32_t block = std::min(answer.length_bytes, kBlockBytes);
  if (block < answer.length_bytes) {
    // Aligned words stay whole.
    block -= (reinterpret_cast<uintptr_t>(from) + block) % 8;
  }
  AppendFrame(c,
              {.kind = FrameKind::kData,
               .length_bytes = block,
               .number = answer.number},
              {from, block});
  answer.address += block;
  answer.length_bytes -= block;
  return answer.length_bytes == 0;
}

// -------------------------------------------------------------- from the peer

bool TcpFabric::TakeAnswer(Connection& c) {
  switch (c.frame.kind) {
    case FrameKind::kData:
      return TakeData(c);
    case FrameKind::kRefused:
      if (!CompleteUpTo(c, c.frame.number - 1)) return false;
      Die(c, Outcome::kRemoteAccess,
          absl::StrCat("tcp: ", c.name,
                       " refused a request: the grant does not cover it, or "
                       "was revoked"));
      return false;
    default:
      return CompleteUpTo(c, c.frame.number);
  }
}

bool TcpFabric::TakeData(Connection& c) {
  if (!CompleteUpTo(c, c.frame.number - 1)) return false;
  if (c.sent.empty() || c.sent.front().opcode != Opcode::kRead ||
      c.sent.front().number != c.frame.number ||
      c.sent.front().length_bytes < c.frame.length_bytes) {
    return Break(c, "answered what was not asked");
  }
  SentRequest& read = c.sent.front();
  if (!CopyPayload(c, read.local)) return false;
  read.local += c.frame.length_bytes;
  read.length_bytes -= c.frame.length_bytes;
  return read.length_bytes > 0 || CompleteUpTo(c, c.frame.number);
}

bool TcpFabric::CompleteUpTo(Connection& c, uint32_t number) {
  // Numbers wrap around.
  const auto is_after = [](uint32_t a, uint32_t b) {
    return static_cast<int32_t>(a - b) > 0;
  };
  if (is_after(number, c.posted)) {
    return Break(c, "answered what was not asked");
  }
  while (!c.sent.empty() && !is_after(c.sent.front().number, number)) {
    const SentRequest request = c.sent.front();
    if (request.is_wrong) {
      Die(c, Outcome::kLocalError,
          absl::StrCat("tcp: a request to ", c.name,
                       " broke the rules: local memory not registered, "
                       "length, or alignment"));
      return false;
    }
    if (request.length_bytes > 0) return Break(c, "skipped an answer");
    c.sent.pop_front();
    ++c.unsignaled;
    if (request.signaled) PushCompletion(c, request, Outcome::kOk);
  }
  CompleteSent(c);
  return true;
}

void TcpFabric::CompleteSent(Connection& c) {
  while (!c.sent.empty() && c.sent.front().is_done_if_sent &&
         static_cast<int32_t>(c.output.sent_references() -
                              c.sent.front().references) >= 0) {
    ++c.unsignaled;
    PushCompletion(c, c.sent.front(), Outcome::kOk);
    c.sent.pop_front();
  }
}

void TcpFabric::PushCompletion(Connection& c, const SentRequest& request,
                               Outcome outcome) {
  QueuedEvent& queued = PushEvent(EventKind::kCompleted, c.id);
  queued.event.outcome = outcome;
  queued.event.opcode = request.opcode;
  queued.event.cookie = request.cookie;
  if (outcome == Outcome::kOk) {
    queued.freed_slots = std::exchange(c.unsignaled, 0);
  }
}

}  // namespace whale::fabric::tcp
