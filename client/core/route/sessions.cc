#include "client/core/route/sessions.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace whale::client {
namespace {

// The lease of a session is looked after this often, and an idle shard's
// session kept alive when a third of it has passed.
constexpr int64_t kChecksPerLease = 12;
constexpr int64_t kIdlePartOfLease = 3;
// After this a shard's session is opened again, if writes still wait for it.
constexpr int64_t kOpenTimeoutNs = 5'000'000'000;
// Writes wait so long for an overdue ticket. Then they try the old one.
constexpr int64_t kAwaitTicketNs = 300'000'000;

}  // namespace

int64_t Sessions::KeepAlivePauseNs() const {
  return session_lease_ns_ / kChecksPerLease;
}

void Sessions::SetLease(int64_t lease_ns) {
  session_lease_ns_ = lease_ns;
  keep_alive_at_ns_ =
      std::min(keep_alive_at_ns_, env_.now_ns() + KeepAlivePauseNs());
}

// Numbers for the writes that wait, as far as session and window allow.
void Sessions::PumpTurn(Shard* shard) {
  if (ticket_.pass().ticket.role == wire::Role::kReader) RefuseWrites(shard);
  // A session may also open meanwhile, if its request was already queued.
  if (awaits_ticket()) return;
  while (PendingOperation* operation = shard->turn.front()) {
    if (shard->session_state != Shard::Session::kOpen) {
      OpenSession(shard);
      return;
    }
    if (shard->window.full() ||
        shard->writes_in_flight >= env_.options().max_in_flight) {
      return;
    }
    shard->turn.PopFront();
    operation->session = shard->session;
    operation->number = shard->window.Take();
    ++shard->writes_in_flight;
    router_.ToLink(operation);
  }
}

void Sessions::OpenSession(Shard* shard) {
  WHALE_DCHECK(shard->session_state != Shard::Session::kOpen);
  if (shard->session_state == Shard::Session::kOpening) return;
  if (!ticket_.exists()) return;
  const bool is_new = shard->session_state == Shard::Session::kNone;
  if (is_new) {
    // The sender adds a random number to it.
    shard->session =
        wire::SessionOf(ticket_.pass().ticket.holder, ++shard->sessions_used);
    shard->window.Reset();
  }
  shard->session_state = Shard::Session::kOpening;
  shard->opening = SendInternal(
      shard,
      is_new ? wire::RequestType::kOpenSession : wire::RequestType::kKeepAlive,
      env_.NowNs() + kOpenTimeoutNs);
}

void Sessions::CatchUp() {
  // With a short --key-life, the ticket ends before the sessions do.
  const bool has_missed_renewal = ticket_.HasMissedRenewal(env_.now_ns());
  if (has_missed_renewal) {
    await_ticket_until_ns_ = env_.now_ns() + kAwaitTicketNs;
  } else if (env_.now_ns() >= await_ticket_until_ns_) {
    StopAwaitingTicket();
  }
  if (has_missed_renewal ||
      env_.now_ns() - keep_alive_at_ns_ > KeepAlivePauseNs()) {
    DoubtSessions();
  }
}

// An overdue renewal may bring another number, while a server still takes the
// old ticket for a moment. Writes sent in between could not be retried, so they
// have waited.
void Sessions::StopAwaitingTicket() {
  await_ticket_until_ns_ = INT64_MAX;
  for (const auto& shard : cluster_.shards()) PumpTurn(shard.get());
}

// The client has not stepped for long. Its sessions and its ticket may have
// ended, and no event tells of a server whose machine was restarted. A write
// that met both could not be retried. So writes that were never sent wait until
// the primary has confirmed the session.
void Sessions::DoubtSessions() {
  std::vector<PendingOperation*> unsent;
  for (PendingOperation* operation = operations_.unfinished().back();
       operation != nullptr;
       operation = operations_.unfinished().Previous(operation)) {
    if (operation->number != 0 && operation->attempt == nullptr &&
        !operation->in_doubt) {
      unsent.push_back(operation);
    }
  }
  for (const auto& shard : cluster_.shards()) {
    if (shard->session_state != Shard::Session::kOpen) continue;
    shard->session_state = Shard::Session::kUnsure;
  }
  // The newest first, each to the front: the order stays.
  for (PendingOperation* operation : unsent) {
    operations_.Unplace(operation);
    operation->stage = Stage::kTurn;
    operation->shard->turn.InsertAfter(nullptr, operation);
    ReleaseNumber(operation);
  }
}

// The shard needs a session that it has not had yet.
void Sessions::DropSession(Shard* shard) {
  shard->session = 0;
  shard->session_state = Shard::Session::kNone;
}

void Sessions::DropSessions() {
  for (const auto& shard : cluster_.shards()) DropSession(shard.get());
}

void Sessions::OnEnded(const PendingOperation& operation) {
  Shard* shard = operation.shard;
  if (shard->session == operation.session &&
      shard->session_state == Shard::Session::kOpen) {
    DropSession(shard);
  }
}

void Sessions::ReleaseNumber(PendingOperation* operation) {
  Shard* shard = operation->shard;
  WHALE_DCHECK(operation->number != 0 && shard->writes_in_flight > 0);
  const uint64_t number = std::exchange(operation->number, 0);
  const uint64_t session = std::exchange(operation->session, 0);
  operation->stamped = 0;
  --shard->writes_in_flight;
  if (session == shard->session) shard->window.Settle(number);
  if (!shard->turn.empty()) PumpTurn(shard);
}

PendingOperation* Sessions::SendInternal(Shard* shard, wire::RequestType type,
                                         int64_t deadline_ns) {
  PendingOperation* operation = operations_.StartInternal(deadline_ns);
  operation->type = type;
  operation->shard = shard;
  operation->session = shard->session;
  router_.ToLink(operation);
  return operation;
}

void Sessions::OnInternalAnswer(PendingOperation* operation,
                                wire::Result result) {
  Shard* shard = operation->shard;
  const uint64_t session = operation->session;
  const bool opening = shard->opening == operation;
  const bool unknown = result == wire::Result::kUnknownSession;
  if (opening && result != wire::Result::kOk && !unknown &&
      session == shard->session && !shard->turn.empty()) {
    cluster_.WantMap();
    operations_.BackOff(operation);
    return;
  }
  EndInternal(operation);
  if (session != shard->session) return;
  if (unknown) {
    DropSession(shard);
  } else if (opening) {
    shard->session_state = result == wire::Result::kOk ? Shard::Session::kOpen
                                                       : Shard::Session::kNone;
  }
  PumpTurn(shard);
}

void Sessions::EndInternal(PendingOperation* operation) {
  WHALE_DCHECK(operation->is_internal && operation->number == 0);
  Shard* shard = operation->shard;
  if (shard->opening == operation) shard->opening = nullptr;
  operations_.Discard(operation);
}

void Sessions::ExpireInternal(PendingOperation* operation) {
  Shard* shard = operation->shard;
  const bool opening =
      shard->opening == operation && operation->session == shard->session;
  const Failure failure = operation->failure;
  EndInternal(operation);
  if (!opening) return;
  shard->session_state = Shard::Session::kNone;
  PumpTurn(shard);
  // Until it has met an obstacle of its own.
  if (shard->opening != nullptr) shard->opening->failure = failure;
}

void Sessions::FailInternal(PendingOperation* operation,
                            const absl::Status& why) {
  Shard* shard = operation->shard;
  const bool opening = shard->opening == operation;
  EndInternal(operation);
  if (!opening) return;
  shard->session_state = Shard::Session::kNone;
  FailTurn(shard, why);
}

// The shard's session cannot be opened, however often it is tried.
void Sessions::FailTurn(Shard* shard, const absl::Status& why) {
  while (PendingOperation* operation = shard->turn.front()) {
    operations_.Unplace(operation);
    operations_.Complete(operation, absl::Status(why));
  }
}

// Writes of a client that may only read.
void Sessions::RefuseWrites(Shard* shard) {
  FailTurn(shard, absl::PermissionDeniedError(
                      "writing needs the role read-write, which this "
                      "client's token does not have"));
}

void Sessions::SendKeepAlives() {
  if (env_.now_ns() < keep_alive_at_ns_) return;
  keep_alive_at_ns_ = env_.now_ns() + KeepAlivePauseNs();
  for (const auto& shard : cluster_.shards()) {
    if (shard->session_state != Shard::Session::kOpen &&
        shard->session_state != Shard::Session::kUnsure) {
      continue;
    }
    if (env_.now_ns() - shard->session_used_ns <
        session_lease_ns_ / kIdlePartOfLease) {
      continue;
    }
    shard->session_used_ns = env_.now_ns();
    SendInternal(shard.get(), wire::RequestType::kKeepAlive,
                 env_.now_ns() + session_lease_ns_ / kIdlePartOfLease);
  }
}

}  // namespace whale::client
