// Sending what waits, in as few system calls as possible.
#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "fabric/tcp/fabric_impl.h"

namespace whale::fabric::tcp {
namespace {

constexpr size_t kPiecesAtOnce = 64;
// To one peer in one turn: others wait meanwhile.
constexpr size_t kMostSentAtOnce = 256 * 1024;
// With TLS, a peer that stops reading makes this end hold what one Send took.
constexpr size_t kMaxSendBytesIfShort = 16 * 1024;

// Returns how many of the pieces are left of the first `most_bytes`.
size_t Shorten(std::span<iovec> pieces, size_t most_bytes) {
  for (size_t i = 0; i < pieces.size(); ++i) {
    if (pieces[i].iov_len >= most_bytes) {
      pieces[i].iov_len = most_bytes;
      return i + 1;
    }
    most_bytes -= pieces[i].iov_len;
  }
  return pieces.size();
}

}  // namespace

void TcpFabric::Transmit(Connection& c) {
  std::array<iovec, kPiecesAtOnce> pieces;
  size_t sent = 0;
  while (!c.is_blocked) {
    StageAnswers(c);
    if (c.output.empty()) break;
    if (sent >= kMostSentAtOnce) return MarkUnsent(c);
    size_t max_bytes = kMostSentAtOnce - sent;
    if (tls_ != nullptr && IsShortOfMemory()) {
      max_bytes = std::min(max_bytes, kMaxSendBytesIfShort);
    }
    const size_t count =
        Shorten(std::span(pieces).first(c.output.Gather(pieces)), max_bytes);
    const Moved moved = c.stream->Send({pieces.data(), count});
    held_by_streams_bytes_ -= c.held_bytes;
    c.held_bytes = c.stream->held_bytes();
    held_by_streams_bytes_ += c.held_bytes;
    sent += moved.bytes;
    c.output.Consume(moved.bytes);
    CompleteSent(c);
    traffic_.sends += c.has_batch && moved.bytes > 0;
    c.has_batch &= !c.output.empty();
    c.is_blocked = moved.is_blocked;
    if (moved.is_over) {
      // Serve takes what the peer sent before its end, and then finds the end.
      c.is_blocked = c.is_readable = c.is_ending = true;
      if (c.state == State::kOpen) List(c);
      return;
    }
  }
  if (c.watches_room != c.is_blocked) WatchForRoom(c);
  if (c.is_refusing && c.output.empty() && !c.is_held) {
    Die(c, Outcome::kRemoteError,
        absl::StrCat("tcp: ", c.name,
                     " asked for memory without a right to "
                     "it, or after the right was revoked"));
  }
}

void TcpFabric::MarkUnsent(Connection& c) {
  if (c.is_unsent) return;
  c.is_unsent = true;
  unsent_.push_back(c.id);
}

void TcpFabric::FlushMessages() {
  if (unsent_.empty()) return;
  sending_.swap(unsent_);  // both keep their room
  for (const ConnectionId id : sending_) {
    Connection* c = Find(id);
    if (c == nullptr || c->state != State::kOpen) continue;
    c->is_unsent = false;
    Transmit(*c);
  }
  sending_.clear();
}

}  // namespace whale::fabric::tcp
