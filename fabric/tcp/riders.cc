#include "fabric/tcp/riders.h"

#include <algorithm>

#include "common/clock.h"

namespace whale::fabric::tcp {
namespace {

// Far below the shortest lease, by which servers judge their links.
constexpr int64_t kRepeatAfterNs = 5'000'000;
// Behind more, a rider would wait for a slow link.
constexpr uint64_t kMaxBytesBeforeRider = 32 * 1024;

bool MayPair(const Connection* c) {
  return c != nullptr && c->trusted && c->riding.name != 0;
}

}  // namespace

bool CanCarry(const Connection* c) {
  return c != nullptr && c->is_unsent && !c->is_blocked && !c->sent.empty() &&
         c->posted_bytes - c->sent.front().posted_before_bytes <=
             kMaxBytesBeforeRider;
}

void Riders::Pair(ConnectionId in, ConnectionId out) {
  Connection* const c = connections_->FindOpen(in);
  if (MayPair(c) && MayPair(connections_->FindOpen(out))) {
    c->riding.opposite = out;
  }
}

void Riders::DispatchDeferred() {
  for (const ConnectionId id : deferred_) {
    Connection* const c = connections_->Find(id);
    if (c == nullptr || c->answers.empty()) continue;
    if (!TryToRide(*c)) sender_->Transmit(*c);
  }
  deferred_.clear();
}

bool Riders::TryToRide(Connection& c) {
  Riding& riding = c.riding;
  Connection* const carrier = connections_->FindOpen(riding.opposite);
  if (c.answers.size() != 1 || c.answers.front().kind != FrameKind::kDone ||
      !CanCarry(carrier)) {
    return false;
  }
  if (!riding.sent) {
    riding.repeat_at_ns = BootClock().NowNs() + kRepeatAfterNs;
    due_ns_ = std::min(due_ns_, riding.repeat_at_ns);
    if (std::ranges::count(unrepeated_, c.id) == 0) unrepeated_.push_back(c.id);
  }
  riding.sent = c.answers.front().number;
  c.answers.pop_front();
  sender_->AddFrame(
      *carrier,
      {.kind = FrameKind::kRider, .number = *riding.sent, .key = riding.name});
  return true;
}

void Riders::RepeatDue() {
  const int64_t now_ns = BootClock().NowNs();
  due_ns_ = INT64_MAX;
  std::erase_if(unrepeated_, [&](ConnectionId id) {
    Connection* const c = connections_->FindOpen(id);
    if (c == nullptr || !c->riding.sent) return true;
    if (now_ns < c->riding.repeat_at_ns) {
      due_ns_ = std::min(due_ns_, c->riding.repeat_at_ns);
      return false;
    }
    sender_->AddFrame(*c,
                      {.kind = FrameKind::kDone, .number = *c->riding.sent});
    c->riding.sent.reset();
    return true;
  });
}

}  // namespace whale::fabric::tcp
