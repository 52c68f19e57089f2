// Time: back-off, deadlines, and what is asked again when nothing comes.
#include <algorithm>
#include <utility>

#include "client/core_impl.h"
#include "common/rare_branch.h"

namespace whale::client {
namespace {

constexpr int64_t kBackOffBaseNs = 200'000;
constexpr int64_t kBackOffMostNs = 100'000'000;
// How often connections are looked at, and how old an unanswered request must
// be to suspect that the map is old.
constexpr int64_t kCheckNs = 100'000'000;
// Events beyond so many polls wait for the ordinary ones.
constexpr int kMaxCatchUpPolls = 16;
// A question to the coordinator is put again after this.
constexpr int64_t kAskAgainNs = 1'000'000'000;
// Writes wait so long for an overdue ticket. Then they try the old one.
constexpr int64_t kAwaitTicketNs = 300'000'000;

// A server that holds back a read of its log, as it was asked to, is not
// silent.
bool MayStillWait(const Attempt& attempt, int64_t at_ns) {
  return attempt.type == wire::RequestType::kReadLog &&
         attempt.operation != nullptr &&
         at_ns - attempt.sent_ns <
             static_cast<int64_t>(attempt.operation->lifetime_ms) * 1'000'000;
}

}  // namespace

// base, doubled with every failure, and between half and one and a half of it.
int64_t Core::Impl::Jittered(int64_t base_ns, int64_t most_ns,
                             uint32_t failures) {
  const int64_t pause =
      std::min(most_ns, base_ns << std::min<uint32_t>(failures, 20));
  return pause / 2 + static_cast<int64_t>(prng_.Below(pause));
}

void Core::Impl::BackOff(PendingOperation* operation) {
  const int64_t at =
      now_ns_ + Jittered(kBackOffBaseNs, kBackOffMostNs, operation->failures);
  ++operation->failures;
  operation->stage = Stage::kTimer;
  operation->timer = timers_.emplace(at, operation);
}

// A blocking client does not step between its calls. Whatever has happened
// since, it must know before it sends: a write that is sent on a dead
// connection is in doubt. A busy client gets here once in kCheckNs.
void Core::Impl::CatchUp() {
  check_at_ns_ = now_ns_ + kCheckNs;
  for (int polls = 0; polls < kMaxCatchUpPolls; ++polls) {
    if (TakeEvents() == 0) break;
  }
  // With a short --key-life, the ticket ends before the sessions do.
  const bool has_missed_renewal = ticket_.HasMissedRenewal(now_ns_);
  if (has_missed_renewal) {
    await_ticket_until_ns_ = now_ns_ + kAwaitTicketNs;
  } else if (now_ns_ >= await_ticket_until_ns_) {
    StopAwaitingTicket();
  }
  if (has_missed_renewal || now_ns_ - keep_alive_at_ns_ > KeepAlivePauseNs()) {
    DoubtSessions();
  }
  if (!canceled_.empty()) EndCanceled();
  CheckLinks();
  if (buffer_waits_.may_have_waiters()) ReclaimBuffer();
}

void Core::Impl::RunTimers() {
  ResumeBackedOff();
  if (now_ns_ >= home_due_ns_) LeaveSilentHomes();
  ExpireOperations();
  SendKeepAlives();
  AskCoordinator();
}

void Core::Impl::ResumeBackedOff() {
  while (!timers_.empty() && timers_.begin()->first <= now_ns_) {
    PendingOperation* operation = timers_.begin()->second;
    Unplace(operation);
    Place(operation);
  }
}

void Core::Impl::Sleep(int64_t duration_ns, Done&& done) {
  PendingOperation* pending = NewOperation();
  pending->done = std::move(done);
  ++in_flight_;
  StartDeadline(pending, DeadlineAfter(duration_ns));
}

void Core::Impl::ExpireOperations() {
  while (PendingOperation* operation = deadlines_.front()) {
    if (operation->deadline_ns > now_ns_) return;
    Expire(operation);
  }
}

void Core::Impl::Expire(PendingOperation* operation) {
  if (operation->is_internal) {
    ExpireInternal(operation);
    return;
  }
  if (operation->stage == Stage::kFree) {  // of Sleep
    Finish(operation, absl::OkStatus());
    return;
  }
  if (operation->number != 0 && operation->attempt != nullptr) {
    RareBranch<"client: gives up with a request under way">();
  }
  Finish(operation, ExpiredStatus(*operation));
}

void Core::Impl::CheckLinks() {
  for (const auto& link : links_) {
    if (link->state == Link::State::kConnecting &&
        now_ns_ >= link->retry_at_ns) {
      OnConnectLate(link.get());
      continue;
    }
    const Attempt* oldest = link->attempts.front();
    while (oldest != nullptr && MayStillWait(*oldest, now_ns_ - kCheckNs)) {
      oldest = link->attempts.Next(oldest);
    }
    if (oldest != nullptr && now_ns_ - oldest->sent_ns >= kCheckNs) WantMap();
    DropSilentLink(link.get());
  }
  ShowTickets();
}

void Core::Impl::AskCoordinator() {
  if (map_wanted_ && now_ns_ >= map_ask_at_ns_) {
    map_ask_at_ns_ = now_ns_ + kAskAgainNs;
    // Those that name an unknown shard need a reply even without news.
    maps_->RequestMap(has_map_ && without_map_.empty() ? map_.version() : 0);
  }
  if (ticket_.TakeRequest(now_ns_, kAskAgainNs)) {
    maps_->RequestTicket(tickets::RenewalOf(ticket_.pass()));
  }
  // With nothing left to do there is no need to know better.
  if (has_map_ && deadlines_.empty()) map_wanted_ = false;
}

}  // namespace whale::client
