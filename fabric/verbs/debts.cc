#include "fabric/verbs/debts.h"

#include <cstring>

namespace whale::fabric::verbs {

Debts::Debts(const VerbsOptions* options, Connections* connections)
    : options_(options), connections_(connections) {}

bool Debts::TakeCredits(Connection& c, uint32_t taken) {
  const uint32_t back = (taken - c.peer_taken) & kTakenMask;
  if (back > c.peer.credits - c.credits) return false;
  c.credits += back;
  c.peer_taken = taken;
  return true;
}

void Debts::ReleaseBuffer(Connection& c, uint32_t buffer, bool counts) {
  if (!c.receives.has_released()) with_released_.push_back(c.id);
  c.receives.Release(buffer);
  if (!counts) return;
  --c.held;
  ++c.taken;
  if (c.taken - c.told >= options_->credits / 2) DueNotice(c);
}

Connection* Debts::TakeWithReleased() {
  while (!with_released_.empty()) {
    Connection* const c = connections_->FindOpen(with_released_.back());
    with_released_.pop_back();
    if (c != nullptr) return c;
  }
  return nullptr;
}

void Debts::DueNotice(Connection& c) {
  if (c.notice_due) return;
  c.notice_due = true;
  notices_due_.push_back(c.id);
}

// The owner's side. False: the peer asks for what it may not.
bool Debts::OnFlushRequest(Connection& c, const std::byte* body,
                           size_t length) {
  if (options_->persist == nullptr || length % sizeof(FlushRange) != 0 ||
      length > kRangesPerFlush * sizeof(FlushRange) ||
      c.flushes_taken - c.flushes_told >= kFlushesAtOnce) {
    return false;
  }
  uint64_t ticket = 0;
  for (size_t at = 0; at < length; at += sizeof(FlushRange)) {
    FlushRange range;
    std::memcpy(&range, body + at, sizeof(range));
    if (range.length_bytes == 0) continue;
    if (!c.regions->IsWritable(range.key, range.address, range.length_bytes)) {
      return false;
    }
    ticket = options_->persist(
        reinterpret_cast<const std::byte*>(range.address), range.length_bytes);
  }
  ++served_;
  c.flush_tickets[++c.flushes_taken % kFlushesAtOnce] = ticket;
  AnswerFlushes(c);
  if (c.flushes_served != c.flushes_taken && !c.is_flushing) {
    c.is_flushing = true;
    flushing_.push_back(c.id);
  }
  return true;
}

void Debts::AnswerFlushes(Connection& c) {
  const uint32_t before = c.flushes_served;
  while (c.flushes_served != c.flushes_taken) {
    const uint64_t ticket =
        c.flush_tickets[(c.flushes_served + 1) % kFlushesAtOnce];
    if (options_->is_durable && !options_->is_durable(ticket)) break;
    ++c.flushes_served;
  }
  if (c.flushes_served != before) DueNotice(c);
}

void Debts::AnswerHeldFlushes() {
  std::erase_if(flushing_, [this](ConnectionId id) {
    Connection* c = connections_->FindOpen(id);
    if (c == nullptr) return true;
    AnswerFlushes(*c);
    c->is_flushing = c->flushes_served != c->flushes_taken;
    return !c->is_flushing;
  });
}

bool Debts::OnFlushAnswer(Connection& c, const std::byte* body, size_t length) {
  uint32_t done = 0;
  if (length != sizeof(done)) return false;
  std::memcpy(&done, body, sizeof(done));
  const uint32_t more = done - c.flushes_done;
  if (more == 0 || more > c.flushes_sent - c.flushes_done) return false;
  c.flushes_done = done;
  return true;
}

}  // namespace whale::fabric::verbs
